/** OpenSSL and Node.js errors about the peer's certificate, with plain explanations. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/cert(ificate)? has expired/i, 'its certificate has expired'],
  [/cert(ificate)?( is)? not yet valid/i, 'its certificate is not valid yet'],
  [/self.signed certificate|unable to (verify|get)|signature failure/i, 'its certificate is from an unknown authority'],
  [/(unsupported|invalid)( certificate)? purpose/i, 'its certificate is not valid for this purpose'],
  [/wrong version number|packet length too long|unexpected message/i, 'it does not use TLS'],
]

/** Explains a TLS failure in plain words. Returns undefined for other errors. */
export function describeTlsError(message: string): string | undefined {
  const [, names] = /does not match certificate's altnames: .*list: (.*?)\.? ?(?:\(|$|Resolution)/.exec(message) ?? []
  if (names !== undefined) return `its certificate is for ${names}`
  const words = message.replaceAll('_', ' ')
  return REASONS.find(([pattern]) => pattern.test(words))?.[1]
}
