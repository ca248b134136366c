// Package order has the operators that keep rows in an order: top-n, the first row of a partition, a sort by time,
// window functions with OVER, and MATCH_RECOGNIZE.
//
// Concurrency: a compiled operator is shared by its subtasks and never changes. Each has its own working memory.
//
// Durability: the rows of each partition are keyed state. Layout: docs/internals/format/packed.md.
//
// # MATCH_RECOGNIZE
//
// MATCH_ROWTIME() is a time attribute: the time at which the match became certain.
//
// A partition keeps its rows from the start of its first partial match, so use WITHIN or a TTL. If PREV reaches before
// a match, only a TTL frees a partition's last rows.
//
// Each row starts at most one match, and the matches of a partition are emitted in the order of their starts. A
// complete match therefore waits while one that started earlier may still complete. Two rules are Flink's, and differ
// from the SQL standard if a row fits several variables:
//
//   - A variable with a greedy *, + or {n,m} takes every row that it can, and gives none back. (A+ B) finds nothing if
//     all rows of B also fit A. Make the quantifier reluctant, or the definitions exclusive.
//   - Of the ways in which a pattern can match from one row, the first to complete wins. (A B? C) ends at the second
//     row if that fits C. A pattern with alternatives or repeated groups prefers the way that the standard does.
//
// [^B] stands for any rows that do not fit B, and leaves them out of the match. (A [^B] C) matches an A and the next C
// with no B between them. (A [^B]) WITHIN d matches once the watermark is d past an A that no B followed, or when the
// input ends. [^B] can only stand in the outermost sequence, after at least one row.
//
// # Differences from Flink
//
//   - A late row in a window with a bounded frame. Flink: Keeps it if no later row of its key was emitted. Weir: Drops
//     it.
//   - lag in rows of equal time. Flink: All get the value for the last of them. Weir: Each gets that of the row before
//     it.
//   - Several ways complete from one row before it is emitted. Flink: Any of them. Weir: The earliest, then the
//     preferred one.
//   - A match that waits for an earlier partial one when the input ends. Flink: It is lost. Weir: It is emitted.
//   - A B? at the end of a pattern. Flink: Never takes the B. Weir: Takes it.
//   - A{1,2} B after two A. Flink: B cannot take a row that fits A. Weir: It can.
package order
