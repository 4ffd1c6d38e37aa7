// Loads gRPC in a way that also works in an ES module bundled by esbuild. Import this before anything else that uses
// gRPC.
import { isOwn, scope } from './require-for-bundles.ts'
import '@grpc/grpc-js'

if (isOwn) delete scope.require
