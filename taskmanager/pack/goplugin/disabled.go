//go:build weir_noplugin

package goplugin

// Enable does nothing, so pack.OpenPlugin refuses every plugin.
func Enable() {}
