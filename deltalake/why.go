package deltalake

// Why the code is as it is, where that is not seen in one place.
//
// # The log and its versions
//
// A snapshot keeps its files packed (filePack): paths in one piece, statistics
// compressed, a hash table of row numbers. A file is decoded when it is asked for.
// Versions share the pack under a small overlay (fileSet): applying a commit costs
// about the square root of the table. A million files with 500 bytes of path and
// statistics each take 170 MiB of heap; Files decodes all of them, AllFiles one
// after the other.
//
// A version is read through the fewest files that lead to it: log compactions are
// steps over several commits (shortestWay).
//
// StreamFiles and StreamCheckpoint never hold the table's files: in memory are the
// commits since the last Delta checkpoint and a batch.
//
// A log compaction keeps every tombstone, however old: it may undo an add of an
// older Delta checkpoint. One that tells something twice was not reconciled, in
// whichever order, and is left aside for its commits.
//
// StreamCheckpoint compares a checkpoint that the newest version has with what an
// older one and the commits since make, by a sum over the files; one that is damaged
// or says something else is replaced, and other forms of it for the same version go.
//
// Refresh probes for the next version instead of listing; after a day without a look
// it loads anew, as the log may be cleaned.
//
// Adds and statistics of the usual shape are read without encoding/json (lineReader,
// walkStatistics, compared with it by fuzz targets); what has another shape goes
// there.
//
// # Delta checkpoints, checksums and cleaning up
//
// A Delta checkpoint has a row group per block of the pack, and the open table keeps
// them encoded (up to 32 MiB): the next checkpoint writes those of unchanged blocks
// again byte for byte. Its rows are in the order of the pack, not of their paths.
//
// A sidecar holds whole blocks, and the next V2 checkpoint of the open table names
// it again while these are unchanged: after one more file a table of a million
// writes a tenth. That is safe while the checkpoint before is a day from the end of
// delta.logRetentionDuration, as log cleanup, Spark's too, takes old sidecars only
// that no remaining checkpoint names.
//
// A sidecar goes when no checkpoint names it and it is a day old (it may belong to
// one that is being written): by log cleanup and by full VACUUM.
//
// A checksum file is summed up from the snapshot that the commit made anyway. Its
// lists end at 100 entries, that of files at Spark's 50, so a commit stays flat.
// Open does not start from that list: it lacks the tombstones, which the next Delta
// checkpoint needs.
//
// Fsck compares the newest Delta checkpoint with the commits, and older ones as long
// as that costs no more than the commits did; of the others it only counts the
// actions. Each holds the whole table, so reading all of them would cost the square
// of the commits.
//
// # Reading
//
// Thrift is decoded by hand: a claimed list length never allocates. Pages are
// unpacked only as far as bytes really come out.
//
// Columns that a filter does not read are decoded late, and pages in which no row
// matches are not unpacked at all.
//
// Upper bounds of timestamps in statistics are taken a millisecond wide (writers cut
// them), those of floats are not trusted (NaN), and those of decimals are taken as
// wide as floating point is coarse: delta-rs writes them through it.
//
// # Writing
//
// Rows of partitions without an open file wait together (mixedRows): a source that
// runs through many partitions makes a file per partition and buffer, not per batch.
//
// Compact merges runs of files of like size only, so that a row is rewritten a
// logarithm of times (docs/rfc/20261122-small-files.md).
//
// Sweep deletes what Compact of the same Table replaced. It does not ask the log:
// Delta checkpoints write every file without dataChange.
//
// A merge that rewrites a file passes the columns on that no clause sets; where it
// removes rows only those are left out.
//
// Commits with change files describe themselves by these alone, so inserts of a
// replaceWhere are written as change files too.
//
// Files share their partition values.
//
// Overwrites read what they replace, dynamic ones the partitions they write to. As
// in Delta, rows that others add there are a conflict (ConcurrentAppend); only where
// the table says delta.isolationLevel = WriteSerializable do blind appends not
// conflict, and stay.
//
// A FileSpec stands for a layout and for rules (constraints, invariants, generated
// columns, defaults). Files that miss a rule of the table are refused, unless
// CheckFiles read them and they go with the newest spec. The Delta sink does that,
// and notes with each epoch's files which layout and rules they were written for, so
// that neither a writer that runs on nor a restored checkpoint gets past a rule, a
// column that may no longer be null, another type or other partitions: what the
// files hold decides, and what does not fit stops the job by its name. Its writers
// look at the table once a minute, so that new files follow new rules; rows of
// before keep the default that held when they were written, or null.
//
// Whatever fails, or is done again after a conflict, deletes its data files,
// deletion vectors and change files, where it is certain that nothing was committed.
//
// # Change feeds
//
// Under column mapping a change feed tells removed rows by the schema that comes
// with them. So an overwrite or restore that gives a column's name to another one is
// refused while the feed is on (its old values would be told as null); columns that
// go are no harm, though Spark refuses them too.
//
// # Identity, row ids, clusters and computed columns
//
// Row ids and commit versions are given at each try of a commit, from the table that
// it would land on. Rewrites read rows with two hidden columns behind the table's
// (FileSpec.tracked) and write them; an updated row leaves its version null, which
// means the commit's.
//
// An append that lost a race for identity values reserves its values in a commit of
// its own, writes its files again with them and then appends blindly, so it loses at
// most once; the mark may leave gaps but never goes back, not by a restore either. A
// commit that only moves marks is tagged as Spark tags it, and is no conflict for
// operations that give out no values.
//
// Files written apart get identity values from ranges that IdentityValues reserves
// in the same way: each twice as large as what was used of the one before, and none
// used for over an hour. What is left stays a gap. Such a file is tagged, until it
// is in the log, with the version that reserved its values; a commit refuses it
// where a version since replaced the column or set its mark back, for then they may
// be given again.
//
// Who writes files apart must know the partition of a row before there is a file:
// FileSpec.MissingPartitions computes the partition columns that rows lack. The
// Delta sink does so for a thousand rows at a time, and takes a changed table over
// between two epochs, when no row waits: the expression that chose a row's partition
// is the one that its file is checked by.
//
// Expressions run over columns, 1,024 rows at a time, so that what lies in between
// stays in the processor's cache (expr.Program).
//
// Optimize of a clustered table rewrites files without a cube and cubes smaller than
// a file should be, so a row is rewritten a few times only. What fits in memory
// together is one cube. Compact leaves clustered files alone.
