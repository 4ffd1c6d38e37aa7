import { createPrivateKey, X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  type Authority,
  authorityOf,
  type CertificateSubject,
  createAuthority,
  createCertificate,
} from '../../client/cli/certificates/sign.ts'

/** The paths of a certificate, its key, and the issuing CA's certificate. */
export interface CertificateFiles {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/** A certificate authority that writes its certificates into a directory. */
export class TestAuthority {
  readonly ca: string
  readonly #directory: string
  readonly #authority: Authority

  private constructor(directory: string, ca: string, authority: Authority) {
    this.ca = ca
    this.#directory = directory
    this.#authority = authority
  }

  static async create(directory: string, name: string): Promise<TestAuthority> {
    const { certificate, key } = await createAuthority(Date.now())
    const ca = join(directory, `${name}.pem`)
    writeFileSync(ca, certificate)
    return new TestAuthority(directory, ca, await authorityOf(new X509Certificate(certificate), createPrivateKey(key)))
  }

  /**
   * Issues a certificate as if the current time were `fromMs`. Creates or overwrites `<name>.pem` and `<name>-key.pem`.
   */
  async certify(name: string, owner: CertificateSubject, days = 30, fromMs = Date.now()): Promise<CertificateFiles> {
    const { certificate, key } = await createCertificate(owner, this.#authority, days, fromMs)
    const files = {
      ca: this.ca,
      cert: join(this.#directory, `${name}.pem`),
      key: join(this.#directory, `${name}-key.pem`),
    }
    writeFileSync(files.key, key)
    writeFileSync(files.cert, certificate)
    return files
  }
}
