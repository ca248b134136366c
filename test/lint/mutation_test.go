package lint

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// plannerRules are the functions of project/change that decide whether a cheap way is exact, and what the coverage of
// an output is. The others choose the nodes that run, or word the plan.
const plannerRules = `sameRows hasStateOf missing
	fromRetained donors seed storedRows columnsFrom sameColumn ignoresOrder
	deriveFromRows overStored losslessColumn survivesAsJSON NeedsHistory
	changedOptions readsDifferently compareInputs onlySkips
	cover recordOf WhyUnprovable exceptGap exceptInputChange deriveRecord exceptUnproved sameValues changedColumns
	carriedBy Appending LookedUpAgain SkippedCommits`

// A mutant is the planner without one condition.
type mutant struct {
	name       string
	start, end int  // of the condition in its file
	value      bool // that takes its place
}

// mutantsOf returns those of a function. An operand of && is replaced by true, and one of || by false. The whole
// condition of an if or a case is replaced by each, unless it has such operands.
func mutantsOf(f *ast.FuncDecl, files *token.FileSet, source []byte) (all []mutant) {
	isChain := func(e ast.Node) bool {
		b, ok := e.(*ast.BinaryExpr)
		return ok && (b.Op == token.LAND || b.Op == token.LOR)
	}
	add := func(e ast.Expr, values ...bool) {
		if isChain(ast.Unparen(e)) {
			return
		}
		start, end := files.Position(e.Pos()), files.Position(e.End())
		text, _, _ := strings.Cut(string(source[start.Offset:end.Offset]), "\n")
		for _, value := range values {
			all = append(all, mutant{fmt.Sprintf("%s: %s is %v", f.Name, text, value), start.Offset, end.Offset, value})
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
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
		before[m.start] += fmt.Sprintf(map[bool]string{true: "(mutated == %d || ", false: "(mutated != %d && "}[m.value], first+i)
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
	replace("mutated.go", []byte(`package change; import ("os"; "strconv"); var mutated, _ = strconv.Atoi(os.Getenv("WEIR_MUTANT"))`))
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
func TestEveryConditionOfARuleIsTested(t *testing.T) {
	testenv.Part(t, "projects")
	top, err := root()
	if err != nil {
		t.Fatal(err)
	}
	program, mutants := buildMutants(t, top)
	passes := func(t *testing.T, number int) bool {
		// The tables of rules fail soonest. A mutant may also loop, which counts as a failure.
		for _, tests := range []string{"Exception|Coverage|Condition", ""} {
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
	for i, m := range mutants {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			if passes(t, i+1) {
				t.Errorf("no test fails if in %s", m.name)
			}
		})
	}
}
