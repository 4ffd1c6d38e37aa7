import { runCommand } from '../support/seed-runner.ts'
import { MUTANTS } from './mutants.ts'
import { WITNESSES } from './witnesses.ts'

await runCommand({
  name: 'life',
  description: 'Simulates a store with its backups, rollbacks and restores, and checks them against a model.',
  witnesses: WITNESSES,
  mutants: MUTANTS,
})
