//go:build !weir_noplugin

package goplugin

import (
	"plugin"

	"github.com/weirstream/weir/taskmanager/pack"
)

// Enable lets this process load the plugins of packs.
func Enable() { pack.SetPluginOpener(open) }

func open(file, symbol string) (any, error) {
	p, err := plugin.Open(file)
	if err != nil {
		return nil, err
	}
	return p.Lookup(symbol)
}
