import { runCommand } from '../support/seed-runner.ts'
import { MUTANTS } from './mutants.ts'
import { WITNESSES } from './witnesses.ts'

await runCommand({
  name: 'storage',
  description: 'Runs the storage engine on a simulated disk, and checks it against a model.',
  witnesses: WITNESSES,
  mutants: MUTANTS,
})
