// Tests run parts of a node inside their own process, which therefore needs the server's V8 settings.

import { disableFastApiCalls } from '../../proto/util/platform.ts'

disableFastApiCalls()
