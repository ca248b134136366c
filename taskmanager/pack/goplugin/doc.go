// Package goplugin is the only importer of Go's package plugin.
//
// If a program imports plugin, the linker keeps and exports every symbol, because a plugin might need it. The program
// becomes much larger and much slower to link. Only weir and the public package local therefore import goplugin. The
// build tag weir_noplugin removes plugin from those too. Static packs are built with it.
//
// Concurrency: Enable may be called from any goroutine, any number of times.
//
// Durability: none.
package goplugin
