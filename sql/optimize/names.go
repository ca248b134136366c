package optimize

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/sql/plan"
)

// generationMark stands in a node's name before the number of the upgrade that added it beside older nodes.
const generationMark = "@"

// InGeneration returns the name that a node has in a generation. The first one is 0.
func InGeneration(name string, generation int) string {
	if generation == 0 {
		return name
	}
	return fmt.Sprint(name, generationMark, generation)
}

// BaseName returns the name of a node without its generation.
func BaseName(name string) string {
	base, _, _ := strings.Cut(name, generationMark)
	return base
}

// GenerationOf returns the generation of the node with a name, or of one of its operators.
func GenerationOf(name string) int {
	_, number, _ := strings.Cut(name, generationMark)
	number, _, _ = strings.Cut(number, " ")
	generation, err := strconv.Atoi(number)
	if err != nil {
		return 0
	}
	return generation
}

// Hash returns a short text that differs for different lists of parts.
func Hash(parts ...string) string {
	h := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(h, "%d:%s", len(part), part)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// ShortHash is the number of a hash's characters that a name has.
const ShortHash = 12

// stagingTable matches the table in the checkpoint location of a PySpark stream. Its path is too long for a name.
var stagingTable = regexp.MustCompile(`/_weir/[-0-9a-f]{36}/batches($|\?)`)

// named names the nodes. Sources and sinks keep the names of their tables. The name of another node has its kind, its
// first table and a hash of what its state depends on, so equal names stand for equal state.
func (g *graph) named() *graph {
	meanings, taken := Meanings(g.nodes), map[string]bool{}
	for _, n := range g.nodes {
		taken[n.Name] = true
	}
	return g.replace(func(was *plan.Node, inputs []*plan.Node) *plan.Node {
		m, op := meanings[was], was.Op
		label, hash := strings.ToLower(plan.StoredName(op)), m.layout
		if m.table != "" {
			label += "_" + m.table
		}
		view, isView := op.(plan.Materialize)
		if isView {
			view.Fingerprint = m.All
			op, label, hash = view, view.Table, m.All
			if stagingTable.MatchString(label) {
				label = "batches"
			}
		}
		n := with(was, op, inputs...)
		if n.Name == "" || isView {
			label = strings.ReplaceAll(label, generationMark, "_")
			for taken[label+"_"+hash[:ShortHash]] { // by an equal node that cannot be shared
				hash = Hash(hash)
			}
			n.Name = label + "_" + hash[:ShortHash]
			n.Step, taken[n.Name] = n.Name, true
		}
		if strings.Contains(n.Name, generationMark) {
			refuse(n, "the name of the table %s cannot contain %s: give it another", n.Name, generationMark)
		}
		return n
	})
}

// NameAgain changes the names of the nodes of a plan to those that follow from the present names of its scans.
func NameAgain(nodes []*plan.Node) (err error) {
	defer recoverRefusal(&err)
	for _, n := range nodes {
		switch n.Op.(type) {
		case plan.Scan, plan.Write:
		default:
			if strings.HasPrefix(n.Name, strings.ToLower(plan.StoredName(n.Op))+"_") {
				n.Name = ""
			}
		}
	}
	for i, named := range newGraph(nodes).named().roots {
		nodes[i].Name, nodes[i].Step, nodes[i].Op = named.Name, named.Step, named.Op
	}
	return nil
}
