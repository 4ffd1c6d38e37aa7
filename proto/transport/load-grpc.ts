// Loads gRPC so that it also works in an ES module that esbuild has made. Import it before everything else that uses gRPC.
import { isOwn, scope } from './require-for-bundles.ts'
import '@grpc/grpc-js'

if (isOwn) delete scope.require
