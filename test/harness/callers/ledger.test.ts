import { describe, expect, test } from 'vitest'
import { ANY, INCREMENTED, Ledger, NOTHING, UNCHANGED, UNREAD } from './ledger.ts'

let transaction = 0

function wrote(ledger: Ledger, revision: number, key: number, read: number, written: number): void {
  ledger.add(Float64Array.of(revision, ++transaction, key, read, written))
}

function read(ledger: Ledger, revision: number, key: number, number: number): void {
  wrote(ledger, revision, key, number, NOTHING)
}

describe('the ledger', () => {
  test('accepts a serial history, whatever order it is added in', () => {
    const ledger = new Ledger(2)
    wrote(ledger, 5, 0, 1, 3)
    wrote(ledger, 4, 1, 0, 2)
    read(ledger, 4, 1, 2)
    wrote(ledger, 3, 0, 0, 1)
    read(ledger, 4, 0, 1)
    ledger.check()
    wrote(ledger, 6, 0, 3, 4)
    ledger.check()
    ledger.checkFinalValue(0, 4)
    ledger.checkFinalValue(1, 2)
  })

  test('detects a lost write', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 3, 0, 0, 1)
    wrote(ledger, 4, 0, 0, 2)
    expect(() => ledger.check()).toThrow('Key 0 held value 0 at revision 4, but 1 was the last one written to it.')
  })

  test('detects a write that was applied twice', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 3, 0, 0, 1)
    wrote(ledger, 4, 0, 1, 2)
    wrote(ledger, 6, 0, 1, 3)
    expect(() => ledger.check()).toThrow('Key 0 held value 1 at revision 6')
  })

  test('detects a stale read', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 3, 0, 0, 1)
    read(ledger, 3, 0, 0)
    expect(() => ledger.check()).toThrow('Key 0 held value 0 at revision 3')
  })

  test('detects a revision that was assigned twice', () => {
    const ledger = new Ledger(2)
    wrote(ledger, 3, 0, 0, 1)
    wrote(ledger, 3, 1, 0, 2)
    expect(() => ledger.check()).toThrow('Two transactions were told that they wrote revision 3.')
  })

  test('lets one transaction write two keys', () => {
    const ledger = new Ledger(2, () => 100)
    ledger.add(Float64Array.of(3, 1, 0, 100, 90, 3, 1, 1, 100, 110))
    read(ledger, 3, 1, 110)
    ledger.check()
    ledger.checkFinalValue(0, 90)
  })

  test('detects a lost final write', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 3, 0, 0, 1)
    ledger.check()
    expect(() => ledger.checkFinalValue(0, 0)).toThrow('Key 0 held value 0 in the end')
  })

  test('detects a lost blind write', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 4, 0, UNREAD, 2)
    wrote(ledger, 3, 0, UNREAD, 1)
    ledger.check()
    expect(() => ledger.checkFinalValue(0, 1)).toThrow('Key 0 held value 1 in the end, but 2 was the last one')
  })

  test('detects a lost increment, even if no update returned what it read', () => {
    const ledger = new Ledger(1)
    wrote(ledger, 3, 0, UNREAD, 10)
    wrote(ledger, 4, 0, UNREAD, INCREMENTED)
    wrote(ledger, 5, 0, UNREAD, UNCHANGED)
    wrote(ledger, 6, 0, UNREAD, INCREMENTED)
    ledger.check()
    expect(() => ledger.checkFinalValue(0, 11)).toThrow('Key 0 held value 11 in the end, but 12 was the last one')
  })

  test('allows a write with an unknown outcome to take effect at most once', () => {
    const ledger = new Ledger(2)
    ledger.maybeWrote(0, 1)
    ledger.maybeWrote(1, 2)
    wrote(ledger, 4, 0, 1, 3)
    ledger.check()
    ledger.checkFinalValue(1, 0)
    wrote(ledger, 6, 0, 1, 4)
    expect(() => ledger.check()).toThrow('Key 0 held value 1 at revision 6')
  })

  test('allows a transfer with an unknown outcome to explain one unexpected balance', () => {
    const ledger = new Ledger(1, () => 100)
    ledger.maybeWrote(0, ANY)
    read(ledger, 4, 0, 93)
    read(ledger, 5, 0, 93)
    ledger.check()
    expect(() => ledger.checkFinalValue(0, 92)).toThrow('Key 0 held value 92')
  })
})
