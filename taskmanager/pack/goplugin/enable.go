//go:build !weir_noplugin

package goplugin

import (
	"plugin"

	"github.com/weirstream/weir/taskmanager/pack"
)

// This file registers Go's plugin loader with package pack, in all builds without the tag weir_noplugin. Package pack
// does not import the loader itself, because that makes every importing program larger and slower to link.

// Enable lets this process load the plugins of packs.
func Enable() { pack.SetPluginOpener(open) }

func open(file, symbol string) (any, error) {
	p, err := plugin.Open(file)
	if err != nil {
		return nil, err
	}
	return p.Lookup(symbol)
}
