// Package deltalake reads and writes Delta Lake tables in pure Go. It follows
// Delta's PROTOCOL.md, works on any Store (a folder and memory are built in),
// and depends on nothing of the Weir engine.
//
// # Writing from a sink
//
// A sink that runs in many tasks and commits once per epoch uses these calls:
//
//	store := deltalake.NewFolderStore("/lake/gold/orders")        // or cloud.Open(ctx, "gs://bucket/gold/orders") of deltalake/cloud
//	tbl, err := deltalake.Create(ctx, store, deltalake.CreateOptions{
//		Schema: schema, PartitionColumns: []string{"day"}, IfNotExists: true,
//	})
//	snap, err := tbl.EvolveSchema(ctx, schema)                    // mergeSchema; or snap := tbl.Latest()
//
//	// in each writing task, one FileWriter per set of partition values
//	spec := snap.FileSpec()                                       // spec.DataSchema(): columns of a batch
//	w, err := deltalake.NewFileWriter(ctx, store, spec, map[string]*string{"day": &day}, deltalake.FileOptions{})
//	batch := deltalake.NewBatch(spec.DataSchema())
//	batch.Columns[0].AppendLong(42); batch.Columns[1].AppendString("x"); batch.Len++
//	err = w.Write(batch); batch.Reset()                           // as often as needed; w.Size() tells when to roll
//	add, err := w.Close()                                         // durable now; nil without rows
//	manifest, err := json.Marshal(add)                            // AddFile travels as JSON
//
//	// in the one committer, for epoch n, as often as it takes
//	r, err := tbl.Commit(ctx, deltalake.Commit{
//		AppID: "pipeline/orders", AppVersion: n, Adds: adds, Spec: spec, Operation: "STREAMING UPDATE",
//	})
//	// r.AlreadyCommitted: epoch n was in the table before; r.Version: the table version
//	last, ok := r.Snapshot.TxnVersion("pipeline/orders")          // a version ahead of the restored epoch: stop
//
// A *ConflictError of class MetadataChanged says that the table changed so that
// the files no longer fit; a *UnsupportedError names a table feature that this
// package does not keep. PartitionWriter splits batches that hold the partition
// columns too, in bounded memory.
//
// # Changing rows
//
// Delete, Update and Merge evaluate expressions of package expr. A caller with an
// engine of its own scans with ScanOptions.Positions and gives ChangeRows the result.
//
// # Concurrency
//
// Tables, snapshots and specs are safe for concurrent use; file writers, batches
// and vectors are confined to one goroutine. Any number of processes may write
// one table: a commit is one put-if-absent of the next log entry, an ambiguous
// answer is resolved by reading back the commit's identity.
//
// # Durability
//
// A data file is durable when FileWriter.Close returns, a commit when Commit
// does. A crash in between leaves files that no version names; Vacuum removes
// them.
//
// # Limits of other tools
//
// The tests have found these faults and limits of delta-rs 1.6.6. Use another writer or reader in such cases:
//
//   - It writes a decimal partition value between -1 and 0 as 0.-3, which its own kernel then rejects.
//   - In a table of writer version 7, setting any property enables variantType, and a NOT NULL column lacks the feature
//     invariants. Other tools then reject the table.
//   - It fails for list IS NULL in a DELETE, UPDATE or MERGE, for a MERGE into a table with a change feed and a NOT
//     NULL column, and for a restore to the newest version.
//   - load_cdf misses partition values such as a/b, rejects column mapping, and returns rows that a deletion vector had
//     already deleted.
//   - Overwriting or merging a schema moves the partition columns to the end.
//   - to_pyarrow_table rejects V2 checkpoints and overflows on INT96, but QueryBuilder reads them.
//
// Spark 4.2 with delta-spark 4.4.0 has these:
//
//   - It pads a CHAR(3) column when it reads it. Weir and delta-rs return the stored value.
//   - VACUUM LITE fails once log files have been cleaned up.
//   - It cannot overwrite the schema of a table with column mapping and a change feed.
//   - Ending delta.rowTrackingSuspended and enabling row tracking take two statements.
//   - In a local folder, it rejects a checkpoint that another writer has rewritten, unless it uses RawLocalFileSystem.
//
// If the log names a partition column in another letter case, delta-rs rejects the table, and Spark reads null. Weir
// reads the value.
//
// # Features that other tools support
//
// "Yes" means that a tool reads and writes such tables. The column for delta-rs comes from make test-tables, and that
// for the Java Delta Kernel from its own feature table.
//
//   - Commits, V1 and multi-part checkpoints, txn actions, domain metadata, vacuumProtocolCheck. delta-rs 1.6: yes.
//     Delta Kernel 4.4: yes. Spark: yes.
//   - V2 checkpoints (JSON, Parquet, sidecars). delta-rs 1.6: read. Delta Kernel 4.4: read, append. Spark: yes.
//   - Log compaction files. delta-rs 1.6: no. Delta Kernel 4.4: yes. Spark: read.
//   - Column mapping by name and id. delta-rs 1.6: read. Delta Kernel 4.4: read, append. Spark: yes.
//   - Deletion vectors (relative, absolute, inline). delta-rs 1.6: read with QueryBuilder, but not with
//     to_pyarrow_table. Delta Kernel 4.4: read, append. Spark: yes.
//   - timestampNtz, all decimals, INT96, nested types. delta-rs 1.6: yes. Delta Kernel 4.4: yes. Spark: yes.
//   - Spark's void columns. delta-rs 1.6: no. Delta Kernel 4.4: no. Spark: yes.
//   - Type widening, column defaults. delta-rs 1.6: no. Delta Kernel 4.4: read, append. Spark: yes.
//   - appendOnly, invariants, CHECK constraints, generated columns. delta-rs 1.6: partly. Delta Kernel 4.4: only
//     appendOnly; rejects tables that use the others. Spark: yes.
//   - Identity columns. delta-rs 1.6: no. Delta Kernel 4.4: read. Spark: yes.
//   - In-commit timestamps, also if enabled later, and time travel by them. delta-rs 1.6: read. Delta Kernel 4.4: yes.
//     Spark: yes.
//   - Change data feed. delta-rs 1.6: yes. Delta Kernel 4.4: read, append. Spark: yes.
//   - Row tracking. delta-rs 1.6: read, without row ids. Delta Kernel 4.4: read, append. Spark: yes.
//   - Liquid clustering. delta-rs 1.6: read. Delta Kernel 4.4: read, append. Spark: yes.
//   - Iceberg compatibility (V1 to V3), UniForm, checkpointProtection, coordinated commits, unknown writer features.
//     delta-rs 1.6: no. Delta Kernel 4.4: V2 and V3. Spark: partly.
//   - Checksum files (.crc), variants, shredded variants, collations, catalog-managed tables, other reader features.
//     delta-rs 1.6: no. Delta Kernel 4.4: yes. Spark: yes.
//
// # Features that Weir supports in part
//
//   - Row tracking: Enabling it also gives ids to existing rows.
//   - Log compaction files: Written with weir.logCompactionInterval.
//   - Checksum files: Written after every commit, except in views.
//   - Iceberg compatibility, UniForm, checkpointProtection, coordinated commits, void columns, unknown writer features:
//     Read only.
//   - Collations: Read only. Strings are compared by their bytes, whatever the collation is.
//   - Shredded variants, catalog-managed tables, other reader features: Rejected.
//   - Parquet: Uncompressed, snappy, gzip, brotli, zstd and lz4_raw are read. LZO and encryption are rejected.
package deltalake
