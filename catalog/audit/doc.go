// Package audit keeps the audit log of a lake, to which every server and job manager of that lake adds. Its tests
// are in package catalog, which links the object stores already.
//
// Concurrency: a Log may be used from any goroutine. Processes need no coordination.
//
// Durability: a grant or a drop is written before its statement ends, and other entries within 30 seconds. While the
// store fails, entries wait in memory. Format: docs/internals/format/statements.md.
//
// # What each process records
//
//   - Job manager: Logins, and requests that change something, return rows or take a profile, with their reads, grants
//     and drops.
//   - SQL server: Reads, lookups, grants, new owners, TRUNCATE, and drops of databases, tables, views, columns,
//     partitions and functions.
//   - weir sql, weir catalog: The same, but reads only once it has had to identify its user, as for a closed table.
//   - Metastore server: Drops of databases, tables and partitions.
//   - weir table: delete, merge, restore, vacuum, overwrites and dropped columns, if the table is in the command's
//     lake.
//   - weir topic delete: The drop, if the command has a cluster or a lake.
//
// A command without a valid credential is recorded as local and the name of its user on that machine.
//
// Repeated reads within 30 seconds have one entry. Servers merge the files of past days, so searches are slower if they
// may not delete in _audit.
package audit
