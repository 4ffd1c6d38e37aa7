#!/usr/bin/env node
import { exitOnOutputError } from '../../client/cli/output-errors.ts'
import { exitWithUsage } from '../../client/cli/usage.ts'
import { checkCommand } from './command.ts'

exitOnOutputError()
process.exitCode = await checkCommand(process.argv.slice(2), (text) => process.stdout.write(text)).catch(exitWithUsage)
