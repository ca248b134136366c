//go:build weir_noplugin

package goplugin

// This file replaces enable.go in builds with the tag weir_noplugin. They do not import Go's package plugin, and are
// smaller and faster to link for it.

// Enable does nothing, so pack.OpenPlugin refuses every plugin.
func Enable() {}
