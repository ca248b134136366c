// Package catalog is weir catalog, which manages the databases, tables and views of a lake and serves them as a Hive
// Metastore.
//
// Concurrency: commands may run beside other writers of the lake.
//
// Durability: a change is in the lake when its command returns.
package catalog
