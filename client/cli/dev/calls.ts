import { programName } from '../../../lang/module/names.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import type { OnCall } from '../../../node/server/embedded.ts'
import { locate, pathOf, reportProblems } from '../modules/check-file.ts'
import type { Streams } from '../shared-options.ts'
import type { Versions } from './project.ts'

/** Prints the logs, aborts and failures of the calls to the local node. */
export function printCalls(versions: Versions, streams: Streams): OnCall {
  const print = (line: string, to = streams.stdout) => to.write(`${escapeInvisible(line)}\n`)
  return (call, result, abortedAt) => {
    if (result.type === 'committed' && result.logs === undefined) return
    const name = (call.type === 'call' ? call.name : programName(call.text)) ?? 'program'
    const [file = name, version] = [...versions].find(([, each]) => name.startsWith(`${each.name}.`)) ?? []
    for (const log of result.logs ?? []) print(`${pathOf(file, log)}:${log.line}: log: ${log.text}`)
    // Programs outside the project, such as the library's own, abort routinely.
    if (result.type === 'aborted' && abortedAt && version)
      print(`${pathOf(file, abortedAt)}:${abortedAt.line}: ${name} aborted`)
    if (result.type !== 'failed') return
    // A sent program has the lines of its module, but may be older than the file.
    const source = call.type === 'call' ? version?.source : call.text
    const message = `${result.code}: ${result.message}`
    if (source === undefined || result.position === undefined) print(`${name}: error: ${message}`, streams.stderr)
    else reportProblems(locate(file, source, 'error', [{ ...result, message }]), false, streams)
  }
}
