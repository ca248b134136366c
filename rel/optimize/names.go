package optimize

import (
	"crypto/sha256"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/rel"
)

// named gives each node that has no name one that comes from its operator and those of its inputs.
func (g *graph) named() *graph {
	taken := map[string]bool{}
	return g.replace(func(was *rel.Node, inputs []*rel.Node) *rel.Node {
		n := with(was, was.Op, inputs...)
		if n.Name != "" {
			return n
		}
		meaning := rel.Fingerprint(n.Op)
		for _, in := range inputs {
			meaning += " " + in.Name
		}
		for ; n.Name == "" || taken[n.Name]; meaning += " again" {
			sum := sha256.Sum256([]byte(meaning))
			n.Name = fmt.Sprintf("%s-%x", strings.ToLower(reflect.TypeOf(n.Op).Name()), sum[:5])
		}
		taken[n.Name], n.Step = true, n.Name
		return n
	})
}
