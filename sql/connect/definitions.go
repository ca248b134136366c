package connect

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// Under spark-submit, a DataFrame is analyzed when it is defined, and keeps the session of that moment:
//
//	local = df.withColumn("h", hour("ts"))
//	spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
//	local.show()  # h is in the earlier zone
//
// The server sees a plan only at an action. But the client numbers its plans in order, and only a call changes the
// session. So weir_batches.py sends the number of the next plan with each call, and the session notes which plans
// were defined in which environment. Other clients send none, and get the environment of the action, as from Spark's
// own server.

// plansHeader has the id that the client's next plan will get.
const plansHeader = "weir-plans"

// An environment is the part of a session that a DataFrame keeps.
type environment struct {
	database  string
	settings  dialect.Settings
	functions map[string]*wire.UDF // of spark.udf.register, by their names in lower case; never modified
	versions  map[string]int       // how often each SQL function and variable was defined or set; never modified
}

func (e environment) equal(other environment) bool {
	return e.database == other.database && e.settings == other.settings &&
		maps.Equal(e.functions, other.functions) && maps.Equal(e.versions, other.versions)
}

// A period is a range of plan ids with one environment.
type period struct {
	environment
	from, to int64 // to is excluded
	live     int64 // the plans that Python has not collected
}

// history has the periods in which the script's DataFrames were defined.
type history struct {
	periods    []period // in order
	end        int64    // of the last period that there was
	registered map[string]*wire.UDF
	versions   map[string]int
}

// definedPlans returns 0 for a call without plansHeader.
func (c *call) definedPlans() int64 {
	n, _ := strconv.ParseInt(strings.Join(metadata.ValueFromIncomingContext(c.Context(), plansHeader), ""), 10, 64)
	return n
}

// record begins each request, before that can change the environment. The plans below end have been defined.
func (h *history) record(end int64, now environment) {
	if end <= h.end {
		return
	}
	if n := len(h.periods); n == 0 || h.periods[n-1].to != h.end || !h.periods[n-1].equal(now) {
		h.periods = append(h.periods, period{environment: now, from: h.end})
	}
	last := &h.periods[len(h.periods)-1]
	last.live += end - h.end
	last.to, h.end = end, end
}

// find returns the position of a plan's period.
func (h *history) find(plan int64) (at int, ok bool) {
	at = sort.Search(len(h.periods), func(i int) bool { return h.periods[i].to > plan })
	return at, at < len(h.periods) && h.periods[at].from <= plan
}

// forget drops a period with its last plan, because a function of foreachBatch may begin a new one in each batch.
func (h *history) forget(plan int64) {
	at, ok := h.find(plan)
	if !ok {
		return
	}
	h.periods[at].live--
	if h.periods[at].live == 0 {
		h.periods = slices.Delete(h.periods, at, at+1)
	}
}

func (h *history) register(m *wire.UDF) {
	name := strings.ToLower(m.FunctionName)
	if old := h.registered[name]; old != nil && bytes.Equal(wire.Marshal(old), wire.Marshal(m)) {
		return
	}
	all := map[string]*wire.UDF{}
	maps.Copy(all, h.registered)
	all[name], h.registered = m, all
}

// noteDefinitions counts the SQL functions and variables that a statement has defined or set.
func (h *history) noteDefinitions(statement syntax.Statement) {
	var names []syntax.Name
	switch n := statement.(type) {
	case *syntax.CreateSQLFunction:
		names = append(names, n.Name)
	case *syntax.DeclareVariable:
		names = append(names, n.Name)
	case *syntax.SetVariables:
		for _, a := range n.Set {
			names = append(names, a.Column)
		}
	default:
		return
	}
	all := map[string]int{}
	maps.Copy(all, h.versions)
	for _, name := range names {
		all[strings.ToLower(name[len(name)-1].Name)]++
	}
	h.versions = all
}

// warnOfRedefinitions names the SQL functions and variables in a tree that have changed since it was defined. The
// engine looks them up in each statement, so a DataFrame cannot keep them as it does in Spark.
func (r *request) warnOfRedefinitions(written syntax.Node, then environment) {
	syntax.Walk(written, func(n syntax.Node) bool {
		var name syntax.Name
		switch n := n.(type) {
		case *syntax.Call:
			name = n.Name
		case *syntax.Column:
			name = n.Name
		}
		for _, part := range name {
			if key := strings.ToLower(part.Name); then.versions[key] != r.history.versions[key] {
				r.warnOnce(fmt.Sprintf("the SQL function or variable %s has changed since a DataFrame was defined with it. "+
					"Unlike in Spark, the DataFrame uses the new one: give that another name, or pass the value in args", key))
			}
		}
		return true
	})
}

// environment returns the current one.
func (r *request) environment() environment {
	e := environment{database: r.currentDatabase(), functions: r.history.registered, versions: r.history.versions}
	for _, key := range []string{dialect.ZoneKey, dialect.ANSIKey} {
		value, _ := r.config.get(key)
		_, _ = e.settings.Set(key, value) // the engine has accepted it
	}
	return e
}

// environmentOf returns the environment in which a relation was defined.
func (r *request) environmentOf(relation *wire.Relation) environment {
	now := r.environment()
	if relation.Common == nil || relation.Common.PlanID == nil {
		return now
	}
	at, ok := r.history.find(*relation.Common.PlanID)
	if !ok {
		return now
	}
	return r.history.periods[at].environment
}

// Definition implements frames.Definer.
func (r *request) Definition(relation *wire.Relation) frames.Definition {
	then, now := r.environmentOf(relation), r.environment()
	d := frames.Definition{Settings: then.settings}
	if relation.Common != nil && relation.Common.PlanID != nil {
		d.Seed = fmt.Sprint(r.serverID, " ", *relation.Common.PlanID)
	}
	if then.equal(now) {
		return d
	}
	replaced := maps.Clone(then.functions)
	maps.DeleteFunc(replaced, func(name string, f *wire.UDF) bool { return now.functions[name] == f })
	d.Bind = func(written syntax.Node) (syntax.Node, error) {
		r.warnOfRedefinitions(written, then)
		written = replaceTables(written, nil, func(t *syntax.TableName) syntax.Table {
			t = new(*t)
			t.Name = r.nameIn(then.database, t.Name)
			return t
		})
		return withFunctions(r, written, replaced)
	}
	return d
}

// nameIn returns what the name of a table meant while a database was the current one.
func (r *request) nameIn(database string, name syntax.Name) syntax.Name {
	if len(name) > 1 || database == r.currentDatabase() || r.sql.IsTemporary(name) {
		return name
	}
	return syntax.NewName(database, name[0].Name)
}

// inItsDatabase applies nameIn to readStream.table.
func (r *request) inItsDatabase(relation *wire.Relation) *wire.Relation {
	if relation.Read.NamedTable == nil {
		return relation
	}
	table := *relation.Read.NamedTable
	name, err := parseTableName(table.UnparsedIdentifier)
	if err != nil {
		return relation // openStream reports it
	}
	table.UnparsedIdentifier = nameText(r.nameIn(r.environmentOf(relation).database, name))
	return &wire.Relation{Common: relation.Common, Read: &wire.Read{NamedTable: &table, IsStreaming: true}}
}

// withFunctions makes a tree call some registered functions by names of their own, which no later function can take.
func withFunctions[N syntax.Node](r *request, root N, functions map[string]*wire.UDF) (_ N, err error) {
	root = syntax.Rewrite(root, func(n syntax.Node) syntax.Node {
		c, ok := n.(*syntax.Call)
		if !ok || err != nil {
			return n
		}
		if f := functions[strings.ToLower(c.Name.String())]; f != nil {
			c.Name, err = r.Function(f)
		}
		return n
	})
	return root, err
}
