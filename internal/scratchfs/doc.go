// Package scratchfs is the file system of a Pebble store that is never opened again.
//
// Only its tables are on the disk. What Pebble writes for its next start, such as the manifest and the options, has a
// name and no content. A full disk therefore cannot fail those writes, at which Pebble would end the process.
//
// Concurrency: safe for concurrent use. Durability: none.
package scratchfs
