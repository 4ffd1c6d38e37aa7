#!/usr/bin/env node
import { StopSignals } from './server/stop-signals.ts'

const signals = new StopSignals()
// Loading the server takes most of the startup time. The signals are caught before it.
const { serve } = await import('./server/server.ts')
await serve(signals)
