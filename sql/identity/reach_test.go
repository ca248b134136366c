package identity

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

func TestTrace(t *testing.T) {
	var p *plan.Plan
	add := func(name string, op plan.Op, in ...*plan.Node) *plan.Node {
		n, err := p.Add(name, op, in...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return n
	}
	scan := func(name string, s plan.Scan, columns ...string) *plan.Node {
		s.Columns, s.Optional = new(column.Schema), make([]bool, len(columns))
		for _, c := range columns {
			s.Columns.Fields = append(s.Columns.Fields, column.Col(c, column.Of(column.KindString)))
		}
		return add(name, s)
	}
	orders := func(s plan.Scan) *plan.Node { return scan("orders", s, "id", "user") }
	topic, table := plan.Scan{}, plan.Scan{Follow: plan.FollowChanges}
	view := func(in *plan.Node) { add("v", plan.Materialize{Table: "v"}, in) }
	count := func(in *plan.Node, key string) *plan.Node {
		return add("count", plan.Aggregate{Keys: []string{key}, Calls: []plan.Call{{Name: "n", Function: "count"}}}, in)
	}
	pick := func(in *plan.Node, name string) *plan.Node {
		return add("pick", plan.Project{Columns: []plan.Column{{Name: "x", Value: plan.Col(name)}}}, in)
	}
	join := func(kind plan.JoinKind, key, other string) *plan.Node {
		j := plan.Join{Kind: kind, LeftKeys: []string{key}, RightKeys: []string{"k"}}
		return add("join", j, orders(topic), scan(other, topic, "k"))
	}
	sink := func(in *plan.Node, key string) {
		add("sink", plan.Write{Changes: true}, add("upserts", plan.Upserts{Key: []string{key}}, in))
	}
	var known []model.IdentityColumn
	for _, c := range [][2]string{{"orders", "user"}, {"people", "k"}, {"pay", "payer"}, {"pay", "payee"}} {
		known = append(known, model.IdentityColumn{Identity: "customer", Dataset: c[0], Column: c[1]})
	}
	known = append(known, model.IdentityColumn{Identity: "customer", Dataset: "cards", Column: "user"},
		model.IdentityColumn{Identity: "card", Dataset: "cards", Column: "card"})
	for _, tt := range []struct {
		name  string
		build func()
		want  string // ways and columns; -: keys are dropped; !: reported; ?: the output is reported too
	}{
		{"nobody", func() { view(scan("items", topic, "user")) }, ""},
		{"renamed", func() { view(pick(orders(topic), "user")) }, "direct x"},
		{"left out", func() { view(pick(orders(topic), "id")) }, "stuck"},
		{"grouped by person", func() { view(count(orders(topic), "user")) }, "direct user -count -v ids"},
		{"grouped by person in two stages", func() {
			calls := []plan.Call{{Name: "n", Function: "count", Argument: plan.Col("id"), Distinct: true}}
			view(add("count", plan.Aggregate{Keys: []string{"user"}, Calls: calls}, orders(topic)))
			p.Balanced = []string{"count"}
		}, "direct user -count -count distinct 0 -v ids"},
		{"grouped otherwise", func() { view(count(orders(topic), "id")) }, "anonymous ? !count"},
		{"a total", func() {
			view(add("count", plan.Aggregate{Calls: []plan.Call{{Name: "n", Function: "count"}}}, orders(topic)))
		}, "anonymous"},
		{"grouped by one of two", func() { view(count(scan("pay", topic, "payer", "payee"), "payer")) },
			"direct payer counts -count -v ids"},
		{"grouped by another identity", func() { view(count(scan("cards", topic, "user", "card"), "user")) },
			"direct user counts ? -count -v ids !count"},
		{"appends of a changed table without the identity", func() { view(scan("emails", topic, "email")) }, "stuck"},
		{"appends with one of two", func() { view(pick(scan("pay", topic, "payer", "payee"), "payer")) },
			"direct x counts ?"},
		{"rows of an earlier query", func() {
			add("v", plan.Materialize{Table: "v", Continued: &plan.Continuation{Frozen: true}}, orders(topic))
		}, "direct user ?"},
		{"a sink whose keys expire", func() {
			p.TTL = time.Hour
			sink(add("rows", plan.Normalize{Key: []string{"id"}}, orders(plan.Scan{Changes: true})), "id")
		}, "direct user ? sink -rows -upserts"},
		{"changes", func() { view(count(orders(table), "user")) }, "follows user"},
		{"changes that expire", func() { p.TTL = time.Hour; view(count(orders(table), "user")) }, "stuck user"},
		{"a source that retracts", func() { view(count(orders(plan.Scan{Retracts: true}), "user")) },
			"stuck user !count !v"},
		{"an aggregate that names", func() {
			calls := []plan.Call{{Name: "m", Function: "max", Argument: plan.Col("user")}}
			view(add("max", plan.Aggregate{Keys: []string{"id"}, Calls: calls}, orders(topic)))
		}, "stuck !max !v"},
		{"a node that a stuck view shares", func() {
			shared := count(orders(topic), "user")
			view(shared)
			add("w", plan.Materialize{Table: "w"}, pick(shared, "n"))
		}, "stuck user stuck !count !v !w"},
		{"a changelog by another key", func() {
			view(add("rows", plan.Normalize{Key: []string{"id"}}, orders(plan.Scan{Changes: true})))
		}, "direct user -rows -v ids"},
		{"joined by person", func() { view(join(plan.InnerJoin, "user", "people")) }, "direct user k -join"},
		{"without a key", func() { view(join(plan.LeftJoin, "user", "people")) }, "direct user k -join !v"},
		{"joined otherwise", func() { view(join(plan.InnerJoin, "id", "items")) }, "direct user counts ? !join"},
		{"joined to others' rows", func() { view(join(plan.RightJoin, "id", "items")) }, "stuck !join !v"},
		{"merged with other values", func() {
			view(add("all", plan.Union{}, orders(topic), scan("items", topic, "id", "user")))
		}, "stuck"},
		{"keyed by one of two", func() {
			sink(scan("pay", topic, "payer", "payee"), "payer")
		}, "stuck payer payee"},
		{"a sink with state", func() { sink(count(orders(topic), "user"), "user") }, "direct user sink values -count -upserts"},
		{"a sink by person", func() { sink(orders(topic), "user") }, "direct user sink values"},
		{"a script", func() {
			in := orders(topic)
			view(add("script", plan.Script{Command: []string{"cat"}, Fields: in.Schema.Fields}, in))
		}, "stuck"},
	} {
		p = new(plan.Plan)
		tt.build()
		got := summary(Trace(Job{
			Plan: p, DescribesKey: func(string) bool { return true },
			LeafWidths: func(*plan.Plan, *plan.Node) []int { return nil },
			Datasets:   func(n *plan.Node) []Dataset { return []Dataset{{n.Name, n.Name != "sink"}} },
		}, known, []string{"orders", "emails"}))
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The column user of the topic orders is the identity, and its column ref is masked.
func TestTraceSpellingsTextsAndMasks(t *testing.T) {
	text := column.Of(column.KindString)
	call := func(name string, args ...*expr.Expr) *expr.Expr { return &expr.Expr{Op: "fn:" + name, Args: args} }
	user, ref, body := plan.Col("user"), plan.Col("ref"), plan.Col("body")
	field := func(path string) *expr.Expr { return call("get_json_object", body, plan.Literal(column.TextOf(path))) }
	number := func(op string) *expr.Expr {
		e := expr.CastTo(user, column.Of(column.KindLong))
		e.Op = op
		return e
	}
	in := column.NewSchema(column.Col("user", text), column.Col("ref", text), column.Col("body", text))
	all := model.Ignore{Case: true, Blanks: true, Type: true}
	for _, tt := range []struct {
		e           *expr.Expr
		ignore      model.Ignore
		copied      string
		usesTheMask bool
	}{
		{call("lower", call("trim", user)), all, "user", false},
		{call("lower", call("trim", user)), model.Ignore{Case: true}, "", false},
		{call("trim", user, ref), all, "", true},
		{call("upper", ref), model.Ignore{}, "", true},
		{number("cast"), all, "user", false},
		{number("cast"), model.Ignore{}, "", false},
		{number("try_cast"), all, "", false},
		{field("$.by.user"), model.Ignore{}, "body.$.by.user", false},
		{field("$.users[0]"), model.Ignore{}, "", true},
		{call("length", field("$.street")), model.Ignore{}, "", false},
		{call("length", field("$.ref")), model.Ignore{}, "", true},
	} {
		s := subject{ignore: tt.ignore}
		op := plan.Project{Columns: []plan.Column{{Name: "x", Value: tt.e}}}
		n := &plan.Node{Op: op, Inputs: []*plan.Node{{Schema: in}}}
		uses := !passesOn(n, 0, s, "ref") || !passesOn(n, 0, s, "body.$.ref")
		if got := s.copiedPath(tt.e, in); got != tt.copied || uses != tt.usesTheMask {
			t.Errorf("%v with %+v: it copies %q and uses the mask: %v", tt.e, tt.ignore, got, uses)
		}
	}
}

func summary(r Reach) string {
	var words []string
	for _, o := range r.Outputs {
		words = append(words, fmt.Sprint(o.Way))
		for _, c := range o.Columns {
			words = append(words, c.Column)
		}
		if o.Counts && o.Way == Direct {
			words = append(words, "counts")
		}
		if o.Why != "" && o.Way != Stuck {
			words = append(words, "?")
		}
		if o.Sink != nil {
			words = append(words, o.Sink.Name)
		}
		if o.NeedsValues {
			words = append(words, "values")
		}
	}
	for _, s := range r.States {
		if s.Drop {
			words = append(words, "-"+s.Operator)
		}
	}
	for _, u := range r.Unreached {
		words = append(words, "!"+strings.TrimPrefix(u.Name, "/"))
	}
	return strings.Join(words, " ")
}
