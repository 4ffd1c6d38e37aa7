import { sessionName } from '../codec/session-name.ts'
import { type Claim, ID_REUSED, type Request, type Respond } from '../exec/requests.ts'

/** The `delete` makes the leader record the result, so every later claim returns the first fingerprint. */
const CLAIM = 'for key in [] { delete key; } return $request;'

/**
 * Submits a request with a claim. A leader up to 0.2.0 rejects it, and then receives the claim and the program as two
 * requests. They leave the same records as the single request, so a retry may take either path.
 */
export function submitWithClaim(
  request: Request,
  { id, fingerprint }: Claim,
  respond: Respond,
  submit: (request: Request, respond: Respond) => void,
): void {
  submit(request, (response, encoded) => {
    if (response.type !== 'failed' || response.code !== 'protocol_error') return respond(response, encoded)
    const plain = { ...request, claim: undefined }
    const kind = { type: 'program', text: CLAIM, parameters: new Map([['request', fingerprint]]) } as const
    submit({ ...plain, session: sessionName('execute', id), kind }, (claimed, encodedClaim) => {
      if (claimed.type !== 'committed') respond(claimed, encodedClaim)
      else if (claimed.value === fingerprint) submit(plain, respond)
      else respond(ID_REUSED)
    })
  })
}
