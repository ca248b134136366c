package parquet

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// File is an open Parquet file: its footer and its schema as a tree.
type File struct {
	store rangeReader
	path  string
	Size  int64
	Meta  *Meta
	Root  *Column
	tail  []byte // the file's last bytes, as read with the footer
}

// Column is one node of the file's schema.
type Column struct {
	element
	Leaf   int          // index of the column chunk; -1 for groups
	old    *oldCalendar // of days and times; nil for today's
	def    uint8
	depth  uint8 // repetition level: repeated nodes at and above
	parent *Column
	Nodes  []*Column
}

const (
	footerGuess = 64 << 10
	smallFile   = 1 << 20 // an object store sends that much in less time than a further request takes
)

// FirstRead returns how many bytes at the end of a file are worth reading with its footer: all of a small file.
func FirstRead(size int64) int64 {
	if size <= smallFile {
		return size
	}
	return footerGuess
}

// A rangeReader is where a file is read from: exactly n bytes from off, or an error.
type rangeReader interface {
	GetRange(ctx context.Context, path string, off, n int64) ([]byte, error)
}

// Open reads the footer of a file of the given size. It starts with the last n bytes, which are at least
// FirstRead(size), and keeps them for the pages that lie there.
func Open(ctx context.Context, store rangeReader, path string, size, n int64) (*File, error) {
	f := &File{store: store, path: path, Size: size}
	fail := func(err error) (*File, error) { return nil, fmt.Errorf("deltalake: read %s: %w", path, err) }
	if f.Size < 12 {
		return fail(fmt.Errorf("%d bytes are no Parquet file", f.Size))
	}
	tail, err := store.GetRange(ctx, path, f.Size-n, n)
	if err != nil {
		return fail(err)
	}
	magic := string(tail[n-4:])
	if magic == "PARE" {
		return fail(&column.UnsupportedError{Op: "read", Feature: "Parquet encryption"})
	}
	if magic != "PAR1" {
		return fail(fmt.Errorf("it does not end as a Parquet file"))
	}
	length := int64(binary.LittleEndian.Uint32(tail[n-8:]))
	if length > f.Size-12 {
		return fail(fmt.Errorf("its footer claims %d of %d bytes", length, f.Size))
	}
	if length+8 > n {
		if tail, err = store.GetRange(ctx, path, f.Size-8-length, length+8); err != nil {
			return fail(err)
		}
		n = length + 8
	}
	f.tail = tail
	if f.Meta, err = parseFooter(tail[n-8-length : n-8]); err != nil {
		return fail(err)
	}
	if err := f.tree(); err != nil {
		return fail(err)
	}
	return f, nil
}

// tree builds the schema tree and checks the row groups against it.
func (f *File) tree() error {
	els := f.Meta.elements
	if len(els) == 0 {
		return errThrift
	}
	leaves := 0
	pos := 0
	times, int96 := f.Meta.calendars()
	var build func(parent *Column, level int) (*Column, error)
	build = func(parent *Column, level int) (*Column, error) {
		if pos >= len(els) || level > 64 {
			return nil, errThrift
		}
		c := &Column{element: els[pos], Leaf: -1, parent: parent}
		pos++
		if parent != nil {
			c.def, c.depth = parent.def, parent.depth
			if c.rep == 1 || c.rep == 2 {
				c.def++
			}
			if c.rep == 2 {
				c.depth++
			}
		}
		if c.typ >= 0 && c.children == 0 && parent != nil {
			c.Leaf = leaves
			leaves++
			switch {
			case c.typ == pqInt96:
				c.old = int96
			case !c.local:
				c.old = times
			}
			return c, nil
		}
		for range c.children {
			n, err := build(c, level+1)
			if err != nil {
				return nil, err
			}
			c.Nodes = append(c.Nodes, n)
		}
		return c, nil
	}
	root, err := build(nil, 0)
	if err != nil || pos != len(els) {
		return errThrift
	}
	f.Root = root
	var rows int64
	for _, g := range f.Meta.Groups {
		if g.Rows < 0 || len(g.Chunks) != leaves {
			return fmt.Errorf("%w: a row group has %d columns instead of %d", errThrift, len(g.Chunks), leaves)
		}
		rows += g.Rows
		for i := range g.Chunks {
			c := &g.Chunks[i]
			start := c.start()
			switch {
			case c.external:
				return &column.UnsupportedError{Op: "read", Feature: "a Parquet column in another file"}
			case c.isCipher:
				return &column.UnsupportedError{Op: "read", Feature: "Parquet encryption"}
			case c.packed < 0 || start < 0 || start > f.Size || c.packed > f.Size-start || c.values < 0:
				return fmt.Errorf("%w: a column chunk lies outside the file", errThrift)
			case c.values < g.Rows: // each row has a slot in each column, be it for a null
				return fmt.Errorf("%w: a column chunk holds %d values for %d rows", errThrift, c.values, g.Rows)
			}
		}
	}
	if rows != f.Meta.Rows {
		return fmt.Errorf("%w: row groups hold %d rows, the footer says %d", errThrift, rows, f.Meta.Rows)
	}
	return nil
}

// start is where the chunk's first page is.
func (c *Chunk) start() int64 {
	if c.dictOff > 0 && c.dictOff < c.dataOff {
		return c.dictOff
	}
	return c.dataOff
}

// Plan says how one column of the table is read from one file.
type Plan struct {
	Type     *column.Type
	Node     *Column // nil: the file lacks it and it reads as null
	list     *Column // of lists and maps: the repeated group, or node itself in old two-level lists
	first    int     // leaf whose levels tell validity and lengths
	leafSlot int     // of a leaf: index among the plan's leaves
	Children []*Plan
}

// Planner resolves table columns in a file.
type Planner struct {
	FileNames
	Leaves []*Column
	Slots  map[int]int // leaf index -> slot
}

func (p *Planner) slot(c *Column) int {
	if s, ok := p.Slots[c.Leaf]; ok {
		return s
	}
	s := len(p.Leaves)
	p.Slots[c.Leaf] = s
	p.Leaves = append(p.Leaves, c)
	return s
}

// Find returns the child of group that holds field f.
func (p *Planner) Find(group *Column, f *column.Field) *Column {
	name, id := f.Physical(p.Mapped)
	if p.ByID && id != 0 {
		for _, n := range group.Nodes {
			if n.hasID && n.fieldID == int(id) {
				return n
			}
		}
		return nil
	}
	for _, n := range group.Nodes {
		if n.Name == name {
			return n
		}
	}
	if !p.Mapped {
		for _, n := range group.Nodes {
			if strings.EqualFold(n.Name, name) {
				return n
			}
		}
	}
	return nil
}

// anyLeaf returns a leaf below c, one that is not repeated further if possible.
func anyLeaf(c *Column) *Column {
	if c.Leaf >= 0 {
		return c
	}
	var best *Column
	for _, n := range c.Nodes {
		if l := anyLeaf(n); l != nil && (best == nil || l.depth < best.depth) {
			best = l
		}
	}
	return best
}

// Plan resolves a type against a node.
func (p *Planner) Plan(t *column.Type, node *Column, name string) (*Plan, error) {
	if t.IsVoid() || node != nil && node.as == asNull {
		node = nil
	}
	cp := &Plan{Type: t, Node: node}
	if node == nil {
		return cp, nil
	}
	mismatch := func() error {
		return fmt.Errorf("deltalake: column %q is %s in the table and something else in the file", name, t)
	}
	switch t.Kind {
	case column.KindStruct:
		if node.Leaf >= 0 {
			return nil, mismatch()
		}
		if t.IsVariant() && node.Child("typed_value") != nil {
			return nil, &column.UnsupportedError{Op: "read", Feature: fmt.Sprintf("the shredded variant of column %q", name)}
		}
		for i := range t.Fields {
			f := &t.Fields[i]
			c, err := p.Plan(f.Type, p.Find(node, f), name+"."+f.Name)
			if err != nil {
				return nil, err
			}
			cp.Children = append(cp.Children, c)
		}
		cp.first = -1
		for _, c := range cp.Children { // prefer a leaf that is read anyway
			if c.Node != nil && p.Leaves[c.first].depth == node.depth {
				cp.first = c.first
				break
			}
		}
		if cp.first < 0 {
			l := anyLeaf(node)
			if l == nil {
				return nil, mismatch()
			}
			cp.first = p.slot(l)
		}
	case column.KindList:
		elem := node
		switch {
		case node.rep == 2: // a repeated field by itself
			cp.list = node
		case len(node.Nodes) == 1 && node.Nodes[0].rep == 2:
			cp.list = node.Nodes[0]
			if elem = cp.list; elem.wraps(node, t.Elem) {
				elem = elem.Nodes[0]
			}
		default:
			return nil, mismatch()
		}
		c, err := p.Plan(t.Elem, elem, name+".element")
		if err != nil {
			return nil, err
		}
		cp.Children = []*Plan{c}
		if cp.first = p.lengths(cp); cp.first < 0 {
			return nil, mismatch()
		}
	case column.KindMap:
		if len(node.Nodes) != 1 || node.Nodes[0].rep != 2 || len(node.Nodes[0].Nodes) != 2 {
			return nil, mismatch()
		}
		cp.list = node.Nodes[0]
		for i, et := range []*column.Type{t.Key, t.Elem} {
			c, err := p.Plan(et, cp.list.Nodes[i], name+[]string{".key", ".value"}[i])
			if err != nil {
				return nil, err
			}
			cp.Children = append(cp.Children, c)
		}
		if cp.first = p.lengths(cp); cp.first < 0 {
			return nil, mismatch()
		}
	default:
		if node.Leaf < 0 {
			return nil, mismatch()
		}
		if err := convertible(node, t); err != nil {
			return nil, fmt.Errorf("deltalake: column %q: %w", name, err)
		}
		cp.leafSlot = p.slot(node)
		cp.first = cp.leafSlot
	}
	return cp, nil
}

// lengths returns the slot of a leaf whose levels tell how long the lists or maps of a
// plan are; -1 for none.
func (p *Planner) lengths(cp *Plan) int {
	if cp.Children[0].Node != nil {
		return cp.Children[0].first
	}
	if l := anyLeaf(cp.list); l != nil { // its elements are all null
		return p.slot(l)
	}
	return -1
}

// wraps tells whether c, the repeated field of a list, only wraps the elements. Old
// writers left the wrapper out: then c is the element, which shows by its name, or
// because what is in it could be no element of the table's type.
func (c *Column) wraps(list *Column, elem *column.Type) bool {
	if c.Leaf >= 0 || len(c.Nodes) != 1 || c.Name == "array" || c.Name == list.Name+"_tuple" {
		return false
	}
	return elem.Kind != column.KindStruct || c.Nodes[0].Leaf < 0 || c.Nodes[0].as == asNull
}

// Child returns the member called name, nil without.
func (c *Column) Child(name string) *Column {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}
