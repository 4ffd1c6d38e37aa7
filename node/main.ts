#!/usr/bin/env node
import { disableFastApiCalls, exitOnWindows } from '../proto/util/platform.ts'
import { StopSignals } from './server/stop-signals.ts'

exitOnWindows()
disableFastApiCalls()
const signals = new StopSignals()
// Import the server only after installing the signal handlers. The import takes most of the startup time, and a signal
// may arrive in the meantime.
const { serve } = await import('./server/server.ts')
await serve(signals)
