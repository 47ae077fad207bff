"use strict";
// Patches for jsii, the toolkit and the providers. None affects a stack. A patch that does not match is skipped.
const fs = require("node:fs");

const cache = require("./cache.cjs");

const KERNEL = /\/lib__program\.js$/;

exports.PATCHES = [
  {
    why: "jsii hashes each package's archive in every run, 37 MB for AWS",
    files: KERNEL,
    find: /digestFile=(function digestFile.+?\})(?=[,;]\w)/,
    replace: "digestFile=helpers.rememberDigest($1)",
  },
  {
    why: "jsii fails if its cache directory is not writable, although it can work without one",
    files: KERNEL,
    find: /\(\w+\?extractViaCache:extractToOutDir\)/,
    replace: "(helpers.withFallback($&, extractToOutDir))",
  },
  {
    why: "the worker that indexes a package has a different file name in the Python package",
    files: KERNEL,
    find: '"runtime-index-worker.js"',
    replace: '"lib__runtime-index-worker.js"',
  },
  {
    why: "jsii formats the message of an assertion for each type, although the assertion holds",
    files: KERNEL,
    find: /(expected type information, got )\$\{.+?\}`/,
    replace: "$1none`",
  },
  {
    why: "jsii reads all definitions of a package's types, 35 MB for AWS, although it parses only a few",
    files: KERNEL,
    find: /\(0,\w+\.readFileSync\)(?=\([^;]+?readUInt32LE[^;]+?JSON\.parse\(\w+\.toString\("utf-8",\w+,\w+\))/,
    replace: "helpers.readOnUse",
  },
  {
    why: "a provider's index loads a file for each of its resources",
    files: /\/provider-[^/]+\/lib\/index\.js$/,
    find: /^[^]+$/,
    replace: (source) => {
      const lines = [...source.matchAll(/^exports\.(\w+) = (?:__importStar\()?require\("(.+?)"\)\)?;$/gm)];
      if (lines.length !== source.split("require(").length - 1) return source;
      const files = JSON.stringify(Object.fromEntries(lines.map(([, name, file]) => [name, file])));
      return `module.exports = helpers.exportOnUse(require, ${files});`;
    },
  },
  {
    why: "the toolkit loads 200 files to zip assets and to compare versions",
    files: /\/cdkt[fn]\/lib\//,
    find: /(?<== )require\("(archiver|child_process|fflate|semver)"\)/g,
    replace: "helpers.loadOnUse(() => $&)",
  },
  {
    why: "the toolkit formats a stack trace for each token, although it can show no frame of a Python program",
    files: /\/cdkt[fn]\/lib\/tokens\/private\/stack-trace\.js$/,
    find: "Error.captureStackTrace(object, below);",
    replace: "",
  },
];

exports.patch = (file, source) =>
  exports.PATCHES.reduce((text, { files, find, replace }) => (files.test(file) ? text.replace(find, replace) : text), source);

/** Functions that the patched code calls. */
exports.helpers = {
  /** A proxy that loads a module when it is called or one of its members is read. */
  loadOnUse: (load) => new Proxy((...rest) => load()(...rest), { get: (_, name) => load()[name] }),

  /** A proxy that replaces each file name in an object with its module on first access. */
  exportOnUse: (require, files) =>
    new Proxy(files, {
      get: (_, name) => (typeof files[name] === "string" ? (files[name] = require(files[name])) : files[name]),
    }),

  /** Stands in for the buffer with a file's content, and reads only the ranges that are converted to a string. */
  readOnUse: (file) => ({
    toString(encoding, start, end) {
      const range = Buffer.alloc(end - start);
      const descriptor = fs.openSync(file, "r");
      fs.readSync(descriptor, range, 0, range.length, start);
      fs.closeSync(descriptor);
      return range.toString(encoding);
    },
  }),

  withFallback: (first, second) => (...rest) => {
    try {
      return first(...rest);
    } catch {
      return second(...rest);
    }
  },

  rememberDigest: (digestFile) => (archive, ...rest) => {
    const entry = cache.findEntry(archive, "digest", ...rest);
    let digest = cache.read(entry);
    if (!digest) cache.write(entry, (digest = digestFile(archive, ...rest)));
    return digest;
  },
};
