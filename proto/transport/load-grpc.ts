// Loads gRPC in a way that also works in an ES module bundled by esbuild. Import this before anything else that uses
// gRPC.
import { isShimInstalled, scope } from './require-for-bundles.ts'
import '@grpc/grpc-js'

if (isShimInstalled) delete scope.require
