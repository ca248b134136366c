package parquet

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// GroupReader yields the rows of one row group in batches of dense columns.
type GroupReader struct {
	plans  []*Plan
	leaves []*leafReader
	Ranges []RowRange // rows still to be read
	At     int64      // the row of the group that is read next
	First  int64      // the row of the group that the last batch began with
}

// FileNames says how columns are called in data files.
type FileNames struct {
	Mapped bool // by the physical names of their metadata
	ByID   bool // found by the ids of their metadata instead
}

// PlanColumns resolves the columns of a schema in a file.
func PlanColumns(f *File, fields []column.Field, names FileNames) (*Planner, []*Plan, error) {
	p := &Planner{Slots: map[int]int{}, FileNames: names}
	if p.ByID && len(f.Root.Nodes) > 0 && !slices.ContainsFunc(f.Root.Nodes, func(n *Column) bool { return n.hasID }) {
		return nil, nil, fmt.Errorf("deltalake: the table maps columns by id, but no column of the data file has one (%s)", f.path)
	}
	var plans []*Plan
	for i := range fields {
		cp, err := p.Plan(fields[i].Type, p.Find(f.Root, &fields[i]), fields[i].Name)
		if err != nil {
			return nil, nil, fmt.Errorf("%w (%s)", err, f.path)
		}
		plans = append(plans, cp)
	}
	return p, plans, nil
}

// NewGroupReader starts to read the planned columns of a row group.
func NewGroupReader(ctx context.Context, f *File, group int, p *Planner, plans []*Plan) (*GroupReader, error) {
	return newPrunedReader(ctx, f, group, p, plans, []RowRange{{0, f.Meta.Groups[group].Rows}})
}

// leafTypes notes the value type that each leaf is read as.
func (cp *Plan) leafTypes(types []*column.Type) {
	if cp.Node != nil && cp.Type.Primitive() {
		types[cp.leafSlot] = cp.Type
	}
	for _, c := range cp.Children {
		c.leafTypes(types)
	}
}

// Next returns up to rows rows that follow each other, or nil at the end of the group. Damaged pages
// give errors, also where a decoder met them with a panic.
func (r *GroupReader) Next(rows int) ([]*column.Vector, int, error) {
	cols, n, _, err := r.NextIf(rows, nil, nil)
	return cols, n, err
}

// NextIf is next for rows of which perhaps none is wanted: it reads the columns
// that first marks, asks wanted about them, and passes over the others where the
// answer is no, without unpacking them.
func (r *GroupReader) NextIf(rows int, first []bool, wanted func(cols []*column.Vector, n int) (bool, error)) (cols []*column.Vector, n int, ok bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			cols, err = nil, fmt.Errorf("%w: %v at %s", errPage, p, firstLine(debug.Stack()))
		}
	}()
	if n = r.advance(rows); n == 0 {
		return nil, 0, false, nil
	}
	levels := make([]*leafLevels, len(r.leaves))
	cols = make([]*column.Vector, len(r.plans))
	read := func(when func(i int) bool) error {
		for i, cp := range r.plans {
			if !when(i) {
				continue
			}
			if cols[i], err = r.column(cp, n, levels); err != nil {
				return err
			}
		}
		return nil
	}
	if wanted == nil {
		return cols, n, true, read(func(int) bool { return true })
	}
	if err := read(func(i int) bool { return first[i] }); err != nil {
		return nil, 0, false, err
	}
	if ok, err = wanted(cols, n); err != nil {
		return nil, 0, false, err
	}
	if ok {
		return cols, n, true, read(func(i int) bool { return !first[i] })
	}
	touched := make([]bool, len(r.leaves))
	for i, cp := range r.plans {
		if first[i] {
			cp.slots(touched)
		}
	}
	for slot, l := range r.leaves {
		if !touched[slot] {
			l.late += n
		}
	}
	return nil, n, false, nil
}

// advance goes to the next rows that are to be read, at most max, and returns how
// many they are.
func (r *GroupReader) advance(max int) int {
	for len(r.Ranges) > 0 && r.Ranges[0].Lo == r.Ranges[0].Hi {
		r.Ranges = r.Ranges[1:]
	}
	if len(r.Ranges) == 0 {
		return 0
	}
	next := &r.Ranges[0]
	if next.Lo > r.At {
		for _, l := range r.leaves {
			l.late += int(next.Lo - r.At)
		}
	}
	n := min(int64(max), next.Hi-next.Lo)
	r.First = next.Lo
	next.Lo += n
	r.At = next.Lo
	return int(n)
}

// slots marks the leaves that a plan reads.
func (cp *Plan) slots(to []bool) {
	if cp.Node == nil {
		return
	}
	to[cp.first] = true
	for _, c := range cp.Children {
		c.slots(to)
	}
}

// column reads n rows of one column.
func (r *GroupReader) column(cp *Plan, n int, levels []*leafLevels) (*column.Vector, error) {
	if cp.Node != nil && cp.Type.Primitive() && cp.Node.depth == 0 {
		return r.leaves[cp.leafSlot].flat(cp.Type, n)
	}
	if cp.Node != nil {
		if err := r.need(cp, n, levels); err != nil {
			return nil, err
		}
	}
	return cp.assemble(levels, 0, 0, n)
}

func firstLine(stack []byte) string {
	return string(stack[:min(len(stack), 300)])
}

// need reads the levels of all leaves of a nested column.
func (r *GroupReader) need(cp *Plan, n int, levels []*leafLevels) error {
	if cp.Node == nil {
		return nil
	}
	if levels[cp.first] == nil {
		lv, err := r.leaves[cp.first].nested(n)
		if err != nil {
			return err
		}
		levels[cp.first] = lv
	}
	for _, c := range cp.Children {
		if err := r.need(c, n, levels); err != nil {
			return err
		}
	}
	return nil
}

// assemble builds the vector of a plan node. Its slots are the levels of its
// first leaf whose repetition is at most depth and whose definition is at least
// base: the places where the enclosing list or map has an element.
func (cp *Plan) assemble(levels []*leafLevels, depth, base uint8, slots int) (*column.Vector, error) {
	v := column.NewVector(cp.Type)
	if cp.Node == nil {
		v.AppendNulls(slots)
		return v, nil
	}
	lv := levels[cp.first]
	rep := func(i int) uint8 {
		if lv.reps == nil {
			return 0
		}
		return lv.reps[i]
	}
	def := func(i int) uint8 {
		if lv.defs == nil {
			return 0
		}
		return lv.defs[i]
	}
	switch cp.Type.Kind {
	case column.KindStruct:
		for i := range lv.n {
			if rep(i) <= depth && def(i) >= base {
				v.Len++
				v.Mark(def(i) >= cp.Node.def)
			}
		}
		for i, c := range cp.Children {
			child, err := c.assemble(levels, depth, base, slots)
			if err != nil {
				return nil, err
			}
			v.Children[i] = child
		}
	case column.KindList, column.KindMap:
		count, have := int32(0), cp.list.def
		whole := have - 1 // level at which the list is there, perhaps empty
		if cp.list == cp.Node {
			whole = base
		}
		v.Offsets = v.Offsets[:0]
		for i := range lv.n {
			if rep(i) <= depth && def(i) >= base {
				v.Offsets = append(v.Offsets, count)
				v.Len++
				v.Mark(def(i) >= whole)
			}
			if rep(i) <= cp.list.depth && def(i) >= have {
				count++
			}
		}
		v.Offsets = append(v.Offsets, count)
		for i, c := range cp.Children {
			child, err := c.assemble(levels, cp.list.depth, have, int(count))
			if err != nil {
				return nil, err
			}
			v.Children[i] = child
		}
	default:
		next, run, nulls := 0, 0, 0
		flush := func() {
			if run > 0 {
				v.AppendRun(lv.vals, next, next+run)
			}
			v.AppendNulls(nulls)
			next, run, nulls = next+run, 0, 0
		}
		for i := range lv.n {
			d := def(i)
			if rep(i) > depth || d < base {
				continue
			}
			if d == cp.Node.def {
				if nulls > 0 {
					flush()
				}
				run++
			} else {
				nulls++
			}
		}
		if v.Len == 0 && nulls == 0 && run == lv.vals.Len {
			v = lv.vals // nobody else reads the values of this leaf
		} else {
			flush()
		}
	}
	if v.Len != slots {
		return nil, fmt.Errorf("%w: column %q has %d slots instead of %d", errPage, cp.Node.Name, v.Len, slots)
	}
	return v, nil
}
