// Generates the protobuf tag constants that our hand-written encoders and decoders use. A tag is the number that
// precedes a field on the wire: the field number times eight, plus the wire type.
import { createFileRegistry, fromBinary, ScalarType } from '@bufbuild/protobuf'
import { WireType } from '@bufbuild/protobuf/wire'
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt'

/** @import { DescField, DescMessage } from '@bufbuild/protobuf' */

/**
 * Returns a TypeScript module for each .proto file, with one enum per message. For example, the tag of `Patch.time_ms`
 * becomes `PatchTag.timeMs`. The bundler later inlines the enum values.
 * @param {Uint8Array} descriptors An encoded `FileDescriptorSet`.
 */
export function generateTagModules(descriptors) {
  const { files } = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptors))
  return [...files].map(({ name, messages }) => ({
    path: `${name}.tags.ts`,
    code: [`// Generated from ${name}.proto. Do not edit.\n`, ...declareEnums(messages, '')].join('\n'),
  }))
}

/**
 * @param {readonly DescMessage[]} messages
 * @param {string} prefix The concatenated names of the enclosing messages. Empty at the top level.
 * @returns {string[]}
 */
function declareEnums(messages, prefix) {
  return messages.flatMap(({ name, fields, nestedMessages }) => [
    `export enum ${prefix}${name}Tag {\n${fields.map(declareMembers).join('')}}\n`,
    ...declareEnums(nestedMessages, `${prefix}${name}`),
  ])
}

/**
 * Declares the enum members for a field. A packed list gets a second member with the suffix `Unpacked`, because
 * protobuf decoders must also accept the list in unpacked form.
 * @param {DescField} field
 */
function declareMembers(field) {
  /** @type {(suffix: string, wireType: WireType) => string} */
  const member = (suffix, wireType) => `  ${field.localName}${suffix} = ${field.number * 8 + wireType},\n`
  if (field.fieldKind !== 'list' || !field.packed) return member('', elementWireType(field))
  return member('', WireType.LengthDelimited) + member('Unpacked', elementWireType(field))
}

/** @param {DescField} field */
function elementWireType(field) {
  if (field.fieldKind === 'map' || field.message !== undefined) return WireType.LengthDelimited
  switch (field.scalar) {
    case ScalarType.STRING:
    case ScalarType.BYTES:
      return WireType.LengthDelimited
    case ScalarType.DOUBLE:
    case ScalarType.FIXED64:
    case ScalarType.SFIXED64:
      return WireType.Bit64
    case ScalarType.FLOAT:
    case ScalarType.FIXED32:
    case ScalarType.SFIXED32:
      return WireType.Bit32
    default:
      return WireType.Varint
  }
}
