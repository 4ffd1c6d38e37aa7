#!/usr/bin/env node
import { StopSignals } from './server/stop-signals.ts'

const signals = new StopSignals()
// Loading the server takes most of the startup time, so the signal handlers are installed first.
const { serve } = await import('./server/server.ts')
await serve(signals)
