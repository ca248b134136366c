package lineage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/sql/resolve"
)

// AnyColumn stands for columns whose names are not known. As the name of an output's column, it passes such columns on
// under their own names. As the origin of another column, it means some columns of that dataset.
const AnyColumn = resolve.OpenName

// origins are the columns that some values are computed from. They are sorted, each occurs once, and they are immutable.
type origins []api.ColumnRef

func compareRefs(a, b api.ColumnRef) int {
	return cmp.Or(a.Dataset.Compare(b.Dataset), cmp.Compare(strings.ToLower(a.Column), strings.ToLower(b.Column)))
}

func union(all ...origins) origins {
	refs := slices.Concat(all...)
	slices.SortStableFunc(refs, compareRefs)
	if len(refs) == 0 {
		return nil
	}
	return slices.CompactFunc(refs, func(a, b api.ColumnRef) bool { return compareRefs(a, b) == 0 })
}

// columnOf returns the column of one name in each of some datasets.
func columnOf(name string, datasets ...api.Dataset) (refs origins) {
	for _, d := range datasets {
		refs = append(refs, api.ColumnRef{Dataset: d, Column: name})
	}
	return union(refs)
}

// member returns the origins of one column among those that are passed on without a name.
func (o origins) member(name string) origins {
	return o.renamed(name, func(ref api.ColumnRef) bool { return ref.Column == AnyColumn })
}

// renamed gives some of the origins another column of their dataset.
func (o origins) renamed(name string, chosen func(api.ColumnRef) bool) origins {
	refs := slices.Clone(o)
	for i := range refs {
		if chosen(refs[i]) {
			refs[i].Column = name
		}
	}
	return union(refs)
}

// field returns the origins of a field of whole records: those that a declared column would have.
//
//	from_json(CAST(value AS STRING), 'shop STRING').shop  =>  topic:orders.shop
func (o origins) field(name string) origins {
	return o.renamed(name, func(api.ColumnRef) bool { return true })
}

// joinInputs returns inputs in order and each once. One takes only appends if any of its readers does, and is a
// lookup table if it is one for all of them.
func joinInputs(all ...[]api.Input) (joined []api.Input) {
	inputs := slices.Concat(all...)
	slices.SortFunc(inputs, func(a, b api.Input) int { return a.Dataset.Compare(b.Dataset) })
	for _, in := range inputs {
		if last := len(joined) - 1; last >= 0 && joined[last].Dataset == in.Dataset {
			joined[last].AppendsOnly = joined[last].AppendsOnly || in.AppendsOnly
			joined[last].Lookup = joined[last].Lookup && in.Lookup
		} else {
			joined = append(joined, in)
		}
	}
	return joined
}

func inputsOf(appendsOnly bool, datasets ...api.Dataset) (all []api.Input) {
	for _, d := range datasets {
		all = append(all, api.Input{Dataset: d, AppendsOnly: appendsOnly})
	}
	return joinInputs(all)
}

// asLookups returns a copy of some inputs for a reader that only looks rows up in them.
func asLookups(inputs []api.Input) []api.Input {
	inputs = slices.Clone(inputs)
	for i := range inputs {
		inputs[i].Lookup = true
	}
	return inputs
}

// An outputSet has one output for each dataset, in the order in which they were first written.
type outputSet struct {
	all []api.Output
	at  map[api.Dataset]int
}

// modeOrder has the modes, each after those that it overrules when a dataset is written in several ways.
var modeOrder = []api.WriteMode{api.WriteDeadLetters, api.WriteAppend, api.WritePartitions, api.WriteChange, api.WriteReplace, api.WriteView}

func (s *outputSet) add(o api.Output) {
	i, ok := s.at[o.Dataset]
	if !ok {
		if s.at == nil {
			s.at = map[api.Dataset]int{}
		}
		s.at[o.Dataset], s.all = len(s.all), append(s.all, o)
		return
	}
	to := &s.all[i]
	if slices.Index(modeOrder, o.Mode) > slices.Index(modeOrder, to.Mode) {
		to.Mode = o.Mode
	}
	to.Inputs, to.Columns = joinInputs(to.Inputs, o.Inputs), slices.Clone(to.Columns)
	for _, c := range o.Columns {
		k := slices.IndexFunc(to.Columns, func(other api.ColumnLineage) bool { return strings.EqualFold(other.Name, c.Name) })
		if k < 0 {
			to.Columns = append(to.Columns, c)
			continue
		}
		to.Columns[k].Copy = bothCopy(to.Columns[k].Copy, to.Columns[k].From, c.Copy, c.From)
		to.Columns[k].Type, to.Columns[k].From = cmp.Or(to.Columns[k].Type, c.Type), union(to.Columns[k].From, c.From)
	}
}
