package lint

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// plannerRules are the functions of project/change that decide whether a cheap way is exact, and what the coverage of
// an output is. The others choose the nodes that run, or word the plan.
const plannerRules = `sameRows hasStateOf
	fromRetained donors seed storedRows columnsFrom sameColumn ignoresOrder
	reusable mustReplay mustReparse readsStaleColumn mayRejectMore
	deriveFromRows overStored losslessColumn survivesAsJSON NeedsHistory
	changedOptions readsDifferently compareInputs onlySkips
	cover recordOf WhyUnprovable exceptGap exceptInputChange deriveRecord exceptUnproved sameValues changedColumns
	carriedBy RejectedBefore Appending LookedUpAgain SkippedCommits`

// equivalent has the mutants that do not change a decision, each with the reason.
var equivalent = map[string]string{
	"sameRows: p.meanings[was.Node].All == p.meanings[o.Node].All is false": "equal meanings have equal values",
	"sameRows: c != nil is true": "any other view has the values of the text that its fingerprint comes from",

	"losslessColumn: len(e.Name) > 1 is false":  "no field of a row can be cast to the type of that row",
	"survivesAsJSON: holdsAll(want, t) is true": "a guard: no type of a column is known to change in JSON",
	"mayRejectMore: call >= 0 is true":          "a guard: a node with the same rows needs all keys of the aggregate",
	"compareInputs: !ok is false":               "no scan has the same input as the zero Scan",
	"exceptGap: old != nil is true":             "each input of a new output is new to it, which sets newUnread",
	`exceptUnproved: now.From != "" is true`:    "sameValues finds no column with an empty name",
	"carriedBy: c.made[n].blind is false":       onlyWithOtherRows,
	"carriedBy: c.made[n].twice is false":       onlyWithOtherRows,

	"sameValues: n.Schema.Fields[i].Type.Equal(was.Schema.Fields[k].Type) is true": "equal values have equal types",
}

const onlyWithOtherRows = "a guard: it comes only with other rows, empty state or frozen rows"

// A mutant is the planner without one condition.
type mutant struct {
	name       string // unique, and the same after edits elsewhere
	start, end int    // of the condition in its file
	value      bool   // that takes its place
}

// testsError reports whether an expression compares err with nil.
func testsError(e ast.Expr) bool {
	return slices.Contains([]string{"err == nil", "err != nil"}, types.ExprString(e))
}

// onlyNotes reports whether a statement does no more than add notes to the plan.
func onlyNotes(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ExprStmt:
		return strings.HasPrefix(types.ExprString(s.X), "p.note(")
	case *ast.IfStmt:
		return s.Else == nil && !slices.ContainsFunc(s.Body.List, func(s ast.Stmt) bool { return !onlyNotes(s) })
	}
	return false
}

// mutantsOf returns those of a function. An operand of && is replaced by true, and one of || by false. The whole
// condition of an if or a case is replaced by each, unless it has such operands.
func mutantsOf(f *ast.FuncDecl, files *token.FileSet, source []byte) (all []mutant) {
	isChain := func(e ast.Node) bool {
		b, ok := e.(*ast.BinaryExpr)
		return ok && (b.Op == token.LAND || b.Op == token.LOR)
	}
	seen := map[string]int{}
	add := func(e ast.Expr, values ...bool) {
		if isChain(ast.Unparen(e)) || testsError(e) {
			return
		}
		start, end := files.Position(e.Pos()), files.Position(e.End())
		text, _, _ := strings.Cut(string(source[start.Offset:end.Offset]), "\n")
		for _, value := range values {
			name := fmt.Sprintf("%s: %s is %v", f.Name, text, value)
			if seen[name]++; seen[name] > 1 {
				name += fmt.Sprintf(" (%d)", seen[name])
			}
			all = append(all, mutant{name, start.Offset, end.Offset, value})
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			if onlyNotes(n) {
				return false
			}
			add(n.Cond, true, false)
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				for _, condition := range clause.(*ast.CaseClause).List {
					if n.Tag == nil {
						add(condition, true, false)
					}
				}
			}
		case *ast.BinaryExpr:
			if isChain(n) {
				add(n.X, n.Op == token.LAND)
				add(n.Y, n.Op == token.LAND)
			}
		}
		return true
	})
	return all
}

// withSwitches returns a source in which the variable mutated selects one of some mutants, numbered from first on.
func withSwitches(source []byte, mutants []mutant, first int) []byte {
	before, after := map[int]string{}, map[int]string{}
	for i, m := range mutants {
		format := map[bool]string{true: "(mutated == %d || ", false: "(mutated != %d && "}[m.value]
		before[m.start] += fmt.Sprintf(format, first+i)
		after[m.end] += ")"
	}
	var text []byte
	for i, b := range source {
		text = append(append(text, after[i]+before[i]...), b)
	}
	return text
}

// buildMutants returns the tests of project/sqljob as one program. WEIR_MUTANT selects a mutant, counted from 1.
func buildMutants(t *testing.T, top string) (program string, all []mutant) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, planner := t.TempDir(), filepath.Join(top, "project/change")
	overlay, missing := map[string]string{}, strings.Fields(plannerRules)
	replace := func(name string, text []byte) {
		overlay[filepath.Join(planner, name)] = filepath.Join(dir, name)
		check(os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
	paths, err := filepath.Glob(filepath.Join(planner, "*.go"))
	check(err)
	for _, path := range paths {
		source, err := os.ReadFile(path)
		check(err)
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, path, source, 0)
		check(err)
		var own []mutant
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && slices.Contains(missing, f.Name.Name) {
				missing = slices.DeleteFunc(missing, func(name string) bool { return name == f.Name.Name })
				own = append(own, mutantsOf(f, files, source)...)
			}
		}
		replace(filepath.Base(path), withSwitches(source, own, len(all)+1))
		all = append(all, own...)
	}
	if len(missing) > 0 {
		t.Fatalf("project/change has no function %v: correct plannerRules", missing)
	}
	replace("mutated.go", []byte(`package change; import ("os"; "strconv")
		var mutated, _ = strconv.Atoi(os.Getenv("WEIR_MUTANT"))`))
	text, err := json.Marshal(map[string]any{"Replace": overlay})
	check(err)
	check(os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o644))
	program = filepath.Join(dir, "sqljob.test")
	build := exec.Command("go", "test", "-c", "-vet=off", "-tags", "pebblegozstd,grpcnotrace,weir_noplugin",
		"-overlay", filepath.Join(dir, "overlay.json"), "-o", program, "./project/sqljob")
	build.Dir = top
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program, all
}

// Without any one condition of a rule of the planner, a test of project/sqljob must fail.
//
// TestEveryConditionOfARuleIsTested replaces each condition of the change planner's rules by a constant,
// one at a time, and a test of project/sqljob must then fail. It leaves out comparisons of err with nil and conditions
// that only add a note. The mutants that change no decision are listed in the test with their reasons, and an entry
// that matches no surviving mutant fails it.
func TestEveryConditionOfARuleIsTested(t *testing.T) {
	testenv.Part(t, "projects")
	top, err := root()
	if err != nil {
		t.Fatal(err)
	}
	program, mutants := buildMutants(t, top)
	passes := func(t *testing.T, number int) bool {
		// The tables of rules fail soonest. A mutant may also loop, which counts as a failure.
		for _, tests := range []string{"Exception|Coverage|Condition|Cheapest", ""} {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			run := exec.CommandContext(ctx, program, "-test.short", "-test.failfast", "-test.run", tests)
			run.Dir = filepath.Join(top, "project/sqljob")
			run.Env = append(os.Environ(), fmt.Sprint("WEIR_MUTANT=", number), "GOGC=400")
			if run.Run() != nil {
				return false
			}
		}
		return true
	}
	if !passes(t, 0) {
		t.Fatal("the tests of project/sqljob fail without a mutation")
	}
	for name := range equivalent {
		if !slices.ContainsFunc(mutants, func(m mutant) bool { return m.name == name }) {
			t.Errorf("there is no mutant %q: remove it from equivalent", name)
		}
	}
	punctuation := regexp.MustCompile(`[^\w!=<>]+`) // so that -run takes a name as it is
	for i, m := range mutants {
		t.Run(punctuation.ReplaceAllString(m.name, "_"), func(t *testing.T) {
			t.Parallel()
			switch survives, listed := passes(t, i+1), equivalent[m.name] != ""; {
			case survives && !listed:
				t.Errorf("no test fails if in %s", m.name)
			case listed && !survives:
				t.Errorf("a test fails if in %s: remove it from equivalent", m.name)
			}
		})
	}
}
