// Package tablestore opens the stores of Delta tables with the object-store drivers that its caller passes in. It links
// no cloud SDK. Package deltalake/cloud is its public form, with all drivers.
//
// Concurrency: a store is safe for concurrent use. An ObjectWriter belongs to one goroutine.
//
// Durability: that of the folder or of the object store.
package tablestore
