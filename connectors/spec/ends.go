package spec

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Ends reports whether a source with a declaration ends by itself.
func Ends(driver spi.SourceDriver, c dataflow.Connector) bool {
	bounder, ok := driver.(spi.Bounder)
	if !ok {
		return false
	}
	needs, err := bounder.Bound(c)
	for option, value := range needs {
		if c.Options[option] != value {
			return false
		}
	}
	return err == nil
}
