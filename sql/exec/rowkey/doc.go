// Package rowkey makes the keys by which rows are exchanged and stored, groups the rows of a batch by key, and shows
// keys as SQL.
//
// SQL jobs have binary keys, which sort as their values do. Flows have text keys.
//
// Concurrency: a Grouping belongs to one goroutine. All else is safe for concurrent use.
//
// Durability: the bytes of a key decide its key group and its position in state, so their encoding never changes.
package rowkey
