package spec

import (
	"slices"
	"strings"
)

// IsVerbatim reports whether the option with a stored name is Option.Verbatim.
func (e *Endpoint) IsVerbatim(name string) bool {
	return slices.ContainsFunc(e.Options, func(o Option) bool {
		if o.Type.IsMap() {
			return o.Verbatim && strings.HasPrefix(name, o.Stored) && strings.Contains(name, ".")
		}
		return o.Verbatim && o.StoredName() == name
	})
}
