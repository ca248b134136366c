// Package progress defines what the writer of a table says about how far the table has come: its watermark, its clock,
// and the versions of the tables that it was computed from. It also decides which watermark a reader takes from that.
//
// Concurrency: all values are plain data. A Record does not change once it has been passed on.
//
// Durability: docs/internals/format/view.md describes the stored form of a Record, and docs/internals/format/positions.md that of Writers.
package progress
