export { InProcessServer } from '../api/index.ts'
export { type EngineOptions, PostgresEngine } from './engine.ts'
export { PostgresRejection } from './failures.ts'
