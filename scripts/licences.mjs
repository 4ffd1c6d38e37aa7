// Lists the bundled packages: their licences, which we must distribute with them, and their versions, for audits.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'

/** Captures the package directory in a module id. Allows for the `\0` prefix that bundlers add to virtual modules. */
const PACKAGE_PATH = /^\0?(.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+)[\\/]/

/** Where to find the standard texts of licences, for packages that name a licence but do not include its text. */
const STANDARD_TEXTS = {
  MIT: { file: 'LICENSE', start: 'Permission is hereby granted' },
  'Apache-2.0': { file: 'node_modules/@grpc/grpc-js/LICENSE', start: '' },
}

/**
 * A plugin for Rolldown and Vite that adds the paths of all bundled third-party modules to `modules`.
 * @param {Set<string>} modules
 * @returns {import('rolldown').Plugin}
 */
export function collectPackageModules(modules) {
  return {
    name: 'collect-package-modules',
    generateBundle(_options, files) {
      const ids = Object.values(files).flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
      for (const id of ids) if (PACKAGE_PATH.test(id)) modules.add(relative('.', id.replace('\0', '')))
    },
  }
}

/**
 * Finds the packages that `modules` belong to, and writes their licences to `file`. Packages with the same licence text
 * share one section.
 * @param {string} file
 * @param {readonly string[]} modules
 */
export function writeLicences(file, modules) {
  /** @type {Map<string, Set<string>>} */
  const packagesByText = new Map()
  for (const { directory, manifest } of packagesOf(modules)) {
    const ownModules = modules.filter((module) => module.startsWith(directory))
    const text = readLicenceFiles(directory) || composeLicence(manifest, ownModules)
    packagesByText.set(text, (packagesByText.get(text) ?? new Set()).add(`${manifest.name} ${manifest.version}`))
  }
  const sections = [...packagesByText].map(([text, packages]) => `${[...packages].sort().join('\n')}\n\n${text}\n`)
  const rule = `\n${'='.repeat(80)}\n\n`
  writeFileSync(file, `Decree includes code from the following packages.\n${rule}${sections.sort().join(rule)}`)
}

/**
 * Writes the packages that `modules` belong to as a CycloneDX bill of materials. `npm sbom` cannot produce this list,
 * because only the bundlers know which of the development dependencies are shipped.
 * @param {string} file
 * @param {readonly string[]} modules
 */
export function writeBillOfMaterials(file, modules) {
  const all = packagesOf(modules).map(({ manifest }) => componentOf(manifest))
  const distinct = new Map(all.map((component) => [component.purl, component]))
  const components = [...distinct.keys()].sort().map((purl) => distinct.get(purl))
  const metadata = { component: componentOf(readManifest('.')) }
  const bill = { bomFormat: 'CycloneDX', specVersion: '1.5', version: 1, metadata, components }
  writeFileSync(file, `${JSON.stringify(bill, null, 2)}\n`)
}

/** @param {{ name: string, version: string }} manifest */
function componentOf({ name, version }) {
  return { type: 'library', name, version, purl: `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}` }
}

/** @param {readonly string[]} modules */
function packagesOf(modules) {
  const directories = new Set(modules.map((module) => PACKAGE_PATH.exec(module)?.[1] ?? ''))
  return [...directories].map((directory) => ({ directory, manifest: readManifest(directory) }))
}

/** @param {string} directory */
function readManifest(directory) {
  return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
}

/** @param {string} directory */
function readLicenceFiles(directory) {
  const files = readdirSync(directory).filter((name) => /^(licen[cs]e|copying|notice)\b/i.test(name))
  return files.map((name) => readFileSync(join(directory, name), 'utf8').trim()).join('\n\n')
}

/**
 * Builds the licence text for a package that has no licence file. The text starts with the copyright notices from the
 * package's modules, or with its author's name if there are none. The standard text of each licence named in its
 * package.json follows.
 * @param {{ name: string, license: string, author?: string | { name: string } }} manifest
 * @param {readonly string[]} modules
 */
function composeLicence({ name, license, author }, modules) {
  const headers = modules
    .filter(existsSync)
    .map((file) => /^(\/\/.*\n)+|^\/\*[\s\S]*?\*\//.exec(readFileSync(file, 'utf8'))?.[0] ?? '')
  const notices = new Set(headers.filter((header) => header.includes('Copyright')))
  const holder = typeof author === 'object' ? author.name : author
  if (notices.size === 0 && holder === undefined) throw new Error(`${name} does not name a copyright holder`)
  const texts = Object.entries(STANDARD_TEXTS)
    .filter(([id]) => license.includes(id))
    .map(([, { file, start }]) => {
      const text = readFileSync(file, 'utf8')
      return text.slice(text.indexOf(start))
    })
  if (texts.length === 0) throw new Error(`${name} does not include the text of its licence, ${license}`)
  return [...(notices.size === 0 ? [`Copyright (c) ${holder}`] : notices), ...texts].join('\n\n').trim()
}
