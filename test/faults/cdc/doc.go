// Package cdc tests change data capture with seeded random histories on real database servers.
//
// A history creates tables, mirrors them into Delta with the built weir, and then runs random DML, DDL and session
// settings while it kills weir, its connections and the server. At several points the Delta tables must equal the
// database. The flow may stop only after a statement that Weir does not support, and its reason must name the table.
//
// All code is in tests. docs/testing.md lists the variables that select the histories.
//
// Concurrency: histories run in parallel, each in its own database. Durability: none.
package cdc
