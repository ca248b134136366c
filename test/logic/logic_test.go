package logic

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/logic/suite"
)

var flags = suite.NewFlags("testdata/*.logic")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// runEverywhere runs cases that share their tables in every place that applies.
func runEverywhere(t *testing.T, r *suite.Report, cases []*suite.Case) {
	if cases == nil {
		return
	}
	b, j := &batch{t: t, lake: t.TempDir(), tables: cases[0].File.Tables}, jobs{t}
	defer b.close()
	rule := func(group []*suite.Case) suite.Answer { return generateColumns(t, group) }
	flags.Run(r, cases,
		suite.Evaluator(),
		suite.Place{Name: "batch", Applies: isSQL, Run: b.query},
		suite.Place{Name: "view", Applies: fitsView, Run: j.view(true)},
		suite.Place{Name: "retract", Applies: fitsView, Run: j.view(false)},
		suite.Place{Name: "select", Applies: fitsSelectStep, Run: j.selectStep},
		suite.Place{Name: "step", Applies: fitsSQLStep, Run: j.sqlStep},
		suite.Place{Name: "rule", Applies: fitsRule, Run: rule, Lenient: true},
		suite.Place{Name: "update", Applies: func(c *suite.Case) bool { return c.Dialect == "update" }, Run: b.update},
	)
}

func isSQL(c *suite.Case) bool       { return c.Dialect == "spark" || c.Dialect == "flink" }
func hasDefaults(c *suite.Case) bool { return !c.NonANSI && c.Zone == "UTC" }

var unstorable = regexp.MustCompile(`\b(interval|void|` + suite.DynamicType + `)\b`)

// isStorable reports whether a table can have columns of the result's types.
func isStorable(c *suite.Case) bool {
	return !slices.ContainsFunc(c.Want.Columns, func(c suite.Column) bool { return unstorable.MatchString(c.Type) })
}

func fitsView(c *suite.Case) bool    { return isSQL(c) && isStorable(c) }
func fitsSQLStep(c *suite.Case) bool { return fitsView(c) && len(tablesRead(c)) > 0 }

func fitsSelectStep(c *suite.Case) bool {
	return c.Kind == suite.Expr && isStorable(c) && (isSQL(c) || c.Dialect == "flow" && hasDefaults(c))
}

// fitsRule leaves out other modes and zones, because a rule has none. TestRulesIgnoreTheSession shows that.
func fitsRule(c *suite.Case) bool {
	return c.Kind == suite.Expr && isStorable(c) && c.Dialect == "spark" && hasDefaults(c) &&
		!strings.Contains(c.Text, "current_timezone") // A rule has no session.
}

// tablesRead returns the tables that a case names, or all if it does not parse.
func tablesRead(c *suite.Case) map[string]*suite.Table {
	if c.Kind == suite.Expr {
		return map[string]*suite.Table{c.From.Name: c.From}
	}
	q, err := syntax.ParseQuery(c.Text, c.Grammar())
	if err != nil {
		return c.File.Tables
	}
	tables := map[string]*suite.Table{}
	syntax.Walk(q, func(n syntax.Node) bool {
		if t, ok := n.(*syntax.TableName); ok && c.File.Tables[t.Name.String()] != nil {
			tables[t.Name.String()] = c.File.Tables[t.Name.String()]
		}
		return true
	})
	return tables
}

func resultName(k int) string { return fmt.Sprint("out", k) }

func selectList(group []*suite.Case) string {
	var items []string
	for k, c := range group {
		items = append(items, c.Text+" AS "+resultName(k))
	}
	return strings.Join(items, ", ")
}

func judges(t *testing.T) map[string]suite.Judge {
	return map[string]suite.Judge{"spark": suite.Spark(t), "flink": suite.Flink(t), "duckdb": plainDuckDB(t).Judge}
}

// Each case has its recorded answer in every place. With -short, a quarter of the expressions run here, and the tests
// of package suite run all of them in the evaluator.
func TestLogic(t *testing.T) {
	t.Parallel()
	var r suite.Report
	for _, f := range flags.Load(t, judges(t)) {
		sample := testenv.Sample(f.Cases)
		omitted := func(c *suite.Case) bool { return c.Kind == suite.Expr && !slices.Contains(sample, c) }
		runEverywhere(t, &r, slices.DeleteFunc(slices.Clone(f.Cases), omitted))
	}
	flags.Check(t, &r)
	if unplaced := r.Unplaced(); flags.AllPlaces() && unplaced != nil {
		t.Errorf("no place applies to the cases at %v", unplaced)
	}
}

// The negative control: each place notices each wrong answer.
func TestWrongAnswersAreNoticed(t *testing.T) {
	t.Parallel()
	f, err := suite.Load("testdata/control/wrong.logic")
	must(t, err)
	var r suite.Report
	runEverywhere(t, &r, f.Cases)
	const different, accepted, refused = 7 + 7 + 4 + 4 + 4 + 1, 6, 7 // the places of each case
	if r.Count(suite.Right) != 0 || r.Count(suite.Different) != different || r.Count(suite.Accepted) != accepted ||
		r.Count(suite.Refused) != refused || strings.Contains(r.Differences(), suite.Crash) {
		t.Errorf("want %d different, %d accepted and %d refused\n%s\n%s",
			different, accepted, refused, r.Summary(), r.Differences())
	}
}
