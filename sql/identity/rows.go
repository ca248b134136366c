package identity

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// A subject is one way in which a row belongs to a person, such as by its payer or by its payee.
type subject struct {
	identity string
	ignore   model.Ignore
	columns  []string // exact copies of the value; without any, the person's rows cannot be recognized
	appended bool     // the erasure causes no retraction of these rows
}

func (s subject) has(name string) bool { return column.ContainsFold(s.columns, name) }

// rows is what is known about the people in the result of a node. Its slices are never changed in place.
type rows struct {
	personal bool // they are computed from a dataset that the erasure concerns
	subjects []subject
	naming   []string // the columns that are computed from an identity
	counted  bool     // an aggregate keeps counting erased rows
	retained string   // which of their values it keeps
	missed   string   // why retractions may not arrive

	// Each row comes from the row that the state of owner has under the values of ownerKey.
	owner    *plan.Node
	ownerKey []string
}

func (r rows) appended() bool {
	return slices.ContainsFunc(r.subjects, func(s subject) bool { return s.appended })
}

func (r rows) identifies(identity, name string) bool {
	return slices.ContainsFunc(r.subjects, func(s subject) bool { return s.identity == identity && s.has(name) })
}

func (r rows) readsName(e *expr.Expr) bool {
	read := plan.Reads(e)
	return slices.ContainsFunc(r.naming, func(name string) bool { return read[strings.ToLower(name)] })
}

// edit returns the rows with changed subjects, of which equal ones are merged.
func (r rows) edit(change func(*subject)) rows {
	var all []subject
	for _, s := range r.subjects {
		s.columns = slices.Clone(s.columns)
		change(&s)
		if !slices.ContainsFunc(all, func(o subject) bool {
			return o.identity == s.identity && o.appended == s.appended && slices.Equal(o.columns, s.columns)
		}) {
			all = append(all, s)
		}
	}
	r.subjects = all
	return r
}

func (r rows) unretracted() rows { return r.edit(func(s *subject) { s.appended = true }) }

// only returns the rows of a node that copies some columns, and may put anything into its others.
func (r rows) only(n *plan.Node, copied []string) rows {
	r.naming, r.owner = n.Names(), nil
	return r.edit(func(s *subject) {
		s.columns = slices.DeleteFunc(s.columns, func(c string) bool { return !column.ContainsFold(copied, c) })
	})
}

func merge(all ...rows) (r rows) {
	for _, in := range all {
		r.personal, r.counted, r.missed = r.personal || in.personal, r.counted || in.counted, cmp.Or(r.missed, in.missed)
		r.subjects, r.naming = append(r.subjects, in.subjects...), append(r.naming, in.naming...)
		r.retained = cmp.Or(r.retained, in.retained)
	}
	return r
}

// inputs returns the rows that reach a node. Those whose retractions it ignores count as appended.
func (t *tracer) inputs(n *plan.Node) (in []rows) {
	for side, from := range n.Inputs {
		r, ignores := t.rows[from], n.Mode == plan.Append
		switch op := n.Op.(type) {
		case plan.Aggregate:
			ignores = op.Window != nil
		case plan.TopN:
			ignores = op.Window != nil
		case plan.WindowJoin:
			ignores = true
		case plan.TemporalJoin:
			ignores = true
		case plan.LookupJoin:
			ignores = side == 1
		case plan.Write:
			ignores = !op.Changes
		}
		if ignores {
			r = r.unretracted()
		}
		view, _ := n.Op.(plan.Materialize)
		forgets := t.Plan.TTL > 0 && t.Plan.StateOf(n).Expires || view.Continued != nil && view.Continued.Frozen
		if write, ok := n.Op.(plan.Write); ok && write.Switch != nil {
			forgets = write.Switch.KeepsRows
		}
		if forgets && slices.ContainsFunc(r.subjects, func(s subject) bool { return !s.appended }) {
			r.missed = fmt.Sprintf("the state of %q lacks older rows, so retractions miss them", n.Name)
		}
		in = append(in, r)
	}
	return in
}

// follow returns what a node emits.
func (t *tracer) follow(n *plan.Node, in []rows) rows {
	if j, ok := joinOf(n); ok {
		return joined(j, in[0], in[1])
	}
	switch op := n.Op.(type) {
	case plan.Scan:
		return t.read(n, op.Follow != plan.FollowChanges)
	case plan.LookupTable:
		return t.read(n, true)
	case plan.Lookup:
		if table := t.read(n, true); table.personal {
			return merge(in[0], table.only(n, nil))
		}
		return in[0]
	case plan.Project:
		return projected(n, op, in[0])
	case plan.Union:
		return merge(in...).edit(func(s *subject) { // a column must mean the same in all inputs
			s.columns = slices.DeleteFunc(s.columns, func(c string) bool {
				return slices.ContainsFunc(in, func(r rows) bool { return !r.identifies(s.identity, c) })
			})
		})
	case plan.Aggregate:
		return t.aggregated(n, op, in[0])
	case plan.Match:
		return in[0].only(n, op.Partition)
	case plan.Over: // a row may get the values of any other in its partition
		return in[0].only(n, op.Partition)
	case plan.Unnest:
		if op.As != "" {
			return in[0]
		}
	case plan.Seed:
		if op.Part == "" {
			return in[0]
		}
	case plan.Updates:
		return in[0].unretracted()
	case plan.OnlyDeclared:
		return in[0].edit(func(s *subject) {
			s.columns = slices.DeleteFunc(s.columns, func(c string) bool { return strings.HasPrefix(c, plan.Rest+".") })
		})
	case plan.Filter, plan.Sample, plan.Expect, plan.Route, plan.Spread, plan.Branch, plan.Throttle, plan.Provenance,
		plan.Contenders, plan.Watermark, plan.CurrentWatermark, plan.Versions, plan.Repeat, plan.Explode, plan.Periods,
		plan.During, plan.Stamp, plan.Windows, plan.Sort, plan.Deduplicate, plan.FirstRow, plan.TopN, plan.Normalize,
		plan.Upserts, plan.ViewSeed, plan.Write, plan.Materialize:
		return in[0]
	}
	if r := merge(in...); r.personal {
		return r.unretracted().only(n, nil)
	}
	return rows{}
}

// read returns the rows of the datasets of a node.
func (t *tracer) read(n *plan.Node, appended bool) (r rows) {
	datasets := t.Datasets(n)
	for _, d := range datasets {
		columns, changes := t.columnsOf(d.Name), slices.Contains(t.changed, d.Name)
		r.personal = r.personal || changes || len(columns) > 0
		if changes && len(columns) == 0 && !t.masked {
			r.subjects = append(r.subjects, subject{identity: "person", appended: appended})
		}
		if !changes && !appended && len(columns) > 0 {
			t.report(n, "it follows "+d.Name+", from which the people's rows are not deleted", "erase them there")
		}
		for _, c := range columns {
			s := subject{identity: c.Identity, ignore: c.Ignore, appended: appended}
			lacks := func(other Dataset) bool {
				c.Dataset = other.Name
				return !slices.Contains(t.known, c)
			}
			root, _, _ := strings.Cut(c.Column, ".")
			switch r.naming = append(r.naming, c.Column, root); {
			case slices.ContainsFunc(datasets, lacks):
			case typeAt(n.Schema.Struct(), c.Column) != nil:
				s.columns = []string{c.Column}
			case n.Schema.Index(plan.Rest) >= 0:
				s.columns, r.naming = []string{plan.Rest + "." + c.Column}, append(r.naming, plan.Rest)
			}
			for _, raw := range RawColumns(n, root) {
				if !slices.ContainsFunc(datasets, lacks) {
					s.columns, r.naming = append(s.columns, raw+model.InJSON+c.Column), append(r.naming, raw)
				}
			}
			r.subjects = append(r.subjects, s)
		}
	}
	return r
}

// RawColumns returns the text columns in which a scan has the whole value of each record, with a field in it. It
// returns none if the scan takes a column of that name from elsewhere.
func RawColumns(n *plan.Node, field string) (names []string) {
	scan, isScan := n.Op.(plan.Scan)
	options, metadata := scan.Source.Options, spec.MetadataOption+"."
	if !isScan || options[metadata+field] != nil ||
		scan.KeyFormat != nil && column.FieldIndex(scan.KeyFormat.Fields, field) >= 0 {
		return nil
	}
	for _, f := range n.Schema.Fields {
		isRaw := scan.Format != nil && scan.Format.Name == record.Raw && scan.Format.Fields[0].Name == f.Name ||
			scan.Format == nil && f.Name == spec.LineField && slices.Contains(options["format"], "text") ||
			slices.Contains(options[metadata+f.Name], "value")
		if isRaw && !strings.EqualFold(f.Name, field) && typeAt(n.Schema.Struct(), f.Name+model.InJSON+field) != nil {
			names = append(names, f.Name)
		}
	}
	return names
}

// typeAt returns the type of the field of a struct at a path, or nil.
func typeAt(t *column.Type, path string) *column.Type {
	if f, found := erasure.FieldAt(t.Fields, path); found {
		return f.Type
	}
	return nil
}

func projected(n *plan.Node, op plan.Project, in rows) rows {
	r := in.edit(func(s *subject) {
		var copies []string
		for _, c := range op.Columns {
			from := s.copiedPath(c.Value, n.Inputs[0].Schema)
			for _, path := range s.columns {
				if from == "" || len(path) < len(from) || !strings.EqualFold(path[:len(from)], from) {
					continue
				}
				field := path[len(from):]
				if field == "" || field[0] == '.' && (c.Name != plan.Rest || !column.ContainsFold(op.Hide, field[1:])) {
					copies = append(copies, c.Name+field)
				}
			}
		}
		s.columns = copies
	})
	r.naming, r.ownerKey = nil, make([]string, len(in.ownerKey))
	for _, c := range slices.Backward(op.Columns) {
		if in.readsName(c.Value) {
			r.naming = append(r.naming, c.Name)
		}
		for i, name := range in.ownerKey {
			if c.Value.Op == "col" && len(c.Value.Name) == 1 && strings.EqualFold(c.Value.Name[0], name) {
				r.ownerKey[i] = c.Name
			}
		}
	}
	return r
}

var plainJSONPath = regexp.MustCompile(`^\$(\.\w+)+$`)

// copiedPath returns the column or field whose value an expression keeps, in a spelling that the identity accepts, or
// "". So a cast of a string to a number counts only if '042' and '42' are one person. A try_cast never does,
// because it keeps the row of a person whose value it turns into null.
func (s subject) copiedPath(e *expr.Expr, in *column.Schema) string {
	keeps := false
	switch e.Op {
	case "col":
		return strings.Join(e.Name, ".")
	case "fn:get_json_object", "fn:json_value":
		text, path := s.copiedPath(e.Args[0], in), e.Args[1]
		if text != "" && path.Op == "lit" && plainJSONPath.MatchString(path.Val.Str) {
			return text + "." + path.Val.Str
		}
	case "fn:lower", "fn:upper":
		keeps = s.ignore.Case
	case "fn:trim", "fn:ltrim", "fn:rtrim":
		keeps = s.ignore.Blanks && len(e.Args) == 1
	case "cast", "try_cast":
		from, fromErr := plan.TypeOf(e.Args[0], in)
		to, toErr := plan.TypeOf(e, in)
		keeps = fromErr == nil && toErr == nil && (to.Equal(from) || to.Kind == column.KindString && from.Primitive() ||
			to.Kind == column.KindLong && from.Kind == column.KindInteger ||
			s.ignore.Type && e.Op == "cast" && from.Kind == column.KindString && erasure.CanIdentify(to))
	}
	if !keeps {
		return ""
	}
	return s.copiedPath(e.Args[0], in)
}

// aggregated leaves out the appended subjects that no group names.
func (t *tracer) aggregated(n *plan.Node, op plan.Aggregate, in rows) rows {
	grouped := in.only(n, op.Keys)
	r := grouped
	r.subjects, r.naming = nil, nil
	names, keepsValues := false, false
	var copied []string // from single rows
	for _, key := range op.Keys {
		if column.ContainsFold(in.naming, key) {
			r.naming = append(r.naming, key)
			names = names || !slices.ContainsFunc(in.subjects, func(s subject) bool { return s.has(key) })
		} else {
			copied = append(copied, key)
		}
	}
	for _, c := range op.Calls {
		result := typeAt(n.Schema.Struct(), c.Name)
		isText := !result.Primitive() || result.Kind == column.KindString || result.Kind == column.KindBinary
		if isText || (c.Function != "count" || c.Distinct && op.Window == nil) && in.readsName(c.Argument) {
			names, r.naming = true, append(r.naming, c.Name)
		} else if !slices.Contains(statistics, c.Function) {
			copied = append(copied, c.Name)
		}
		keepsValues = keepsValues || c.Distinct
	}
	counts := false
	for _, s := range grouped.subjects {
		if names || len(s.columns) > 0 || !s.appended {
			r.subjects = append(r.subjects, s)
		} else {
			r.counted, counts = true, true
			// A key with another identity is copied from these rows too, and the erasure may not have its value.
			for _, key := range op.Keys {
				isOther := func(o subject) bool { return o.identity != s.identity && o.has(key) }
				if slices.ContainsFunc(in.subjects, isOther) && !slices.Contains(copied, key) {
					copied = append(copied, key)
				}
			}
		}
	}
	if counts && keepsValues {
		t.report(n, "it keeps the distinct values of each group", RebuildCure)
	}
	copied = slices.DeleteFunc(copied, func(name string) bool {
		return slices.Contains(impersonal, typeAt(n.Schema.Struct(), name).Kind)
	})
	if counts && len(copied) > 0 {
		r.retained = fmt.Sprintf("its aggregates keep the people's values of %s, which matters if those can identify them",
			strings.Join(copied, ", "))
		t.report(n, r.retained, RebuildCure)
	}
	return r
}

// The functions that return the value of no single row, and the types whose values identify nobody.
var (
	statistics = []string{"count", "sum", "avg", "var_pop", "var_samp", "stddev_pop", "stddev_samp", "covariance"}
	impersonal = []column.Kind{column.KindBoolean, column.KindDate, column.KindTimestamp, column.KindTimestampNTZ}
)

func joinOf(n *plan.Node) (plan.Join, bool) {
	switch op := n.Op.(type) {
	case plan.Join:
		return op, true
	case plan.WindowJoin:
		return op.Join, true
	case plan.IntervalJoin:
		return op.Join, true
	case plan.TemporalJoin:
		return op.Join, true
	case plan.LookupJoin:
		return op.Join, true
	}
	return plan.Join{}, false
}

func joined(j plan.Join, left, right rows) rows {
	if j.Kind >= plan.SemiJoin {
		right.counted, right.subjects, right.naming = right.counted || right.appended(), nil, nil
		return merge(left, right)
	}
	keepsLeft := j.Kind == plan.LeftJoin || j.Kind == plan.FullJoin
	keepsRight := j.Kind == plan.RightJoin || j.Kind == plan.FullJoin
	l, r := joinSide{left, j.LeftKeys, keepsLeft}, joinSide{right, j.RightKeys, keepsRight}
	return merge(l.pairedWith(r), r.pairedWith(l))
}

type joinSide struct {
	rows
	keys      []string
	preserved bool // its rows are emitted even without a match
}

func (own joinSide) pairedWith(other joinSide) rows {
	naming := slices.Clone(own.naming)
	r := own.edit(func(s *subject) {
		samePerson := false
		for i, key := range own.keys {
			if !s.has(key) {
				continue
			}
			naming = append(naming, other.keys[i])
			same := other.identifies(s.identity, other.keys[i])
			if !own.preserved && (same || !other.preserved) {
				s.columns = append(s.columns, other.keys[i])
			}
			samePerson = samePerson || same
		}
		if other.preserved && !samePerson { // deleting the pair would take somebody else's row along
			s.columns = nil
		}
	})
	r.naming = naming
	return r
}
