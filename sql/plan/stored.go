package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// storedVersion is the version of the stored form, with its fingerprints and signatures (docs/internals/format/sql-job.md). A new
// operator, field or function needs no new version, because a reader refuses each one that it does not know. A new
// meaning or another text for an old one does.
const storedVersion = 1

// A storedPlan is a Plan in which nodes refer to their inputs by name.
type storedPlan struct {
	Version  int          `plan:"Version"`
	Settings Plan         `plan:"Settings"` // without its nodes
	Nodes    []storedNode `plan:"Nodes"`
}

type storedNode struct {
	Name   string   `plan:"Name"`
	Step   string   `plan:"Step"`
	Pos    int      `plan:"Pos"`
	Op     Op       `plan:"Op"`
	Inputs []string `plan:"Inputs"`

	// What the node derived when it was planned. Its state and its output have these columns.
	Columns []column.Field `plan:"Columns"`
	Key     []string       `plan:"Key"`
	Mode    string         `plan:"Mode"`
}

// Encode returns the plan as JSON, from which Decode makes the same plan in this version of Weir and in later ones.
// The names of its nodes must be unique.
func (p *Plan) Encode() ([]byte, error) {
	s := storedPlan{Version: storedVersion, Settings: *p}
	s.Settings.Nodes = nil
	names := map[string]bool{}
	for _, n := range p.Nodes {
		if names[n.Name] {
			return nil, fmt.Errorf("the plan cannot be stored: two nodes are named %q", n.Name)
		}
		names[n.Name] = true
		stored := storedNode{Name: n.Name, Step: n.Step, Pos: n.Pos, Op: n.Op, Columns: n.Schema.Fields, Key: n.Key}
		stored.Mode = n.Mode.Signature()
		for _, in := range n.Inputs {
			stored.Inputs = append(stored.Inputs, in.Name)
		}
		s.Nodes = append(s.Nodes, stored)
	}
	tree, err := encode(reflect.ValueOf(s))
	if err != nil {
		return nil, fmt.Errorf("the plan cannot be stored: %w", err)
	}
	var out bytes.Buffer
	err = writeJSON(&out, tree, 0)
	return out.Bytes(), err
}

// Decode opens a stored plan, whose expressions call functions. It applies no rewrite, and refuses a plan with anything
// that it does not know.
func Decode(data []byte, functions expr.Functions) (*Plan, error) {
	var tree map[string]any
	r := json.NewDecoder(bytes.NewReader(data))
	r.UseNumber()
	if err := r.Decode(&tree); err != nil {
		return nil, fmt.Errorf("the stored plan is damaged: %w", err)
	}
	if version := fmt.Sprint(tree["Version"]); version != fmt.Sprint(storedVersion) {
		return nil, fmt.Errorf("the stored plan has version %s, and this weir reads version %d: use the weir that built it", version, storedVersion)
	}
	var s storedPlan
	err := decoder{functions}.decode(tree, reflect.ValueOf(&s).Elem())
	if err == nil {
		err = s.link()
	}
	if err != nil {
		return nil, fmt.Errorf("the stored plan cannot be opened: %w; if a newer weir built it, upgrade this one", err)
	}
	return &s.Settings, nil
}

// link adds the nodes to the plan s.Settings.
func (s *storedPlan) link() error {
	p, byName := &s.Settings, map[string]*Node{}
	for _, stored := range s.Nodes {
		if byName[stored.Name] != nil || stored.Op == nil {
			return fmt.Errorf("the node %q is there twice, or has no operator", stored.Name)
		}
		inputs := make([]*Node, len(stored.Inputs))
		for i, name := range stored.Inputs {
			if inputs[i] = byName[name]; inputs[i] == nil {
				return fmt.Errorf("the node %q reads %q, which is not among the nodes before it", stored.Name, name)
			}
		}
		n, err := stored.addTo(p, inputs)
		if err != nil {
			return fmt.Errorf("the node %q: %w", stored.Name, err)
		}
		byName[n.Name] = n
	}
	return nil
}

func (s storedNode) addTo(p *Plan, inputs []*Node) (n *Node, err error) {
	defer func() {
		if cause := recover(); cause != nil { // operators trust the planner to fill their fields
			err = fmt.Errorf("its operator is incomplete: %v", cause)
		}
	}()
	if n, err = p.AddToStep(s.Step, s.Name, s.Op, inputs...); err != nil {
		return nil, err
	}
	planned := column.StructOf(s.Columns...)
	if !n.Schema.Struct().Equal(planned) || n.Mode.Signature() != s.Mode {
		return nil, fmt.Errorf("it was planned with %s rows of %s, and has %s rows of %s here", s.Mode, planned, n.Mode, n.Schema.Struct())
	}
	if _, err := n.Indexes(s.Key); err != nil {
		return nil, err
	}
	n.Pos, n.Key = s.Pos, slices.Clone(s.Key) // a later version may find another key, but state is stored under this one
	return n, nil
}
