package options

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the generated part of the manual")

const (
	page      = "../../../docs/reference/pyspark-options.md"
	command   = "go test ./sql/connect/options -run Reference -rewrite"
	generated = "<!-- Generated from here on; run: " + command + " -->\n"
)

// The page lists every option that PySpark accepts, with its effect, so each change of one shows in a review.
func TestReference(t *testing.T) {
	var ofIO, ofSession strings.Builder
	for _, r := range rules {
		if r.Reason == "" && r.Effect != Obeyed {
			t.Errorf("%s needs a reason for the effect %q", r.Names, r.Effect)
		}
		effect := strings.TrimSuffix(string(r.Effect)+": "+r.Reason, ": ")
		for some := range slices.Chunk(strings.Fields(r.Names), 4) { // so that a row stays readable
			names := "`" + strings.Join(some, "`, `") + "`"
			if r.Methods == Session {
				fmt.Fprintf(&ofSession, "| %s | %s |\n", names, effect)
			} else {
				formats := strings.ReplaceAll(r.Formats, "*", "all")
				fmt.Fprintf(&ofIO, "| %s | %s | %s | %s |\n", r.Methods, formats, names, effect)
			}
		}
	}
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	written, _, _ := strings.Cut(string(text), generated)
	want := written + generated +
		"\n## Readers and writers\n\n| Methods | Formats | Options | Effect |\n|---|---|---|---|\n" + ofIO.String() +
		"\n## Settings\n\n| Settings | Effect |\n|---|---|\n" + ofSession.String()
	if *rewrite {
		err = os.WriteFile(page, []byte(want), 0o644)
	} else if want != string(text) {
		err = fmt.Errorf("%s is stale: run %s", page, command)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestFind(t *testing.T) {
	for _, c := range []struct {
		method, format, name, value string
		want                        Effect
	}{
		{"read", "csv", "HEADER", "true", Obeyed},
		{"read", "parquet", "header", "true", Inert},
		{"read", "csv", "headers", "true", Unknown},
		{"read", "csv", "ignoreCorruptFiles", "False", Inert},
		{"read", "csv", "ignoreCorruptFiles", "true", Refused},
		{"read", "json", "maxFilesPerTrigger", "1", Unknown},
		{"readStream", "json", "maxFilesPerTrigger", "1", Obeyed},
		{"readStream", "kafka", "kafka.ssl.ca.location", "/a/b", Obeyed},
		{"readStream", "kafka", "minOffsetsPerTrigger", "9", Warned},
		{"write", "jdbc", "sslfactory", "a.B", Refused},
		{Session, Session, "spark.driver.extraJavaOptions", "-Xss4m -Dlog=/a/b", Inert},
		{Session, Session, "spark.driver.extraJavaOptions", "-Dlog=/a/b -Duser.timezone=CET", Refused},
		{"readStream", "csv", "enforceSchema", "false", Refused},
		{"write", "jdbc", "isolationLevel", "SERIALIZABLE", Refused},
		{"write", "jdbc", "isolationLevel", "READ_COMMITTED", Inert},
		{Session, Session, "mapreduce.fileoutputcommitter.marksuccessfuljobs", "true", Refused},
		{Session, Session, "spark.sql.legacy.sizeOfNull", "true", Refused},
		{Session, Session, "spark.exectuor.memory", "1g", Warned},
		{Session, Session, "day", "2026-01-31", Inert},
	} {
		if got := Find(c.method, c.format, c.name, c.value).Effect; got != c.want {
			t.Errorf("%v: got %q", c, got)
		}
	}
}

// literals returns the words of the string literals below a node, in lower case.
func literals(root ast.Node) (words []string) {
	ast.Inspect(root, func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
			text, _ := strconv.Unquote(l.Value)
			words = append(words, strings.Fields(strings.ToLower(text))...)
		}
		return true
	})
	return words
}

func inspect(t *testing.T, pattern string, visit func(ast.Node)) {
	paths, _ := filepath.Glob(pattern)
	if paths == nil {
		t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			visit(n)
			return true
		})
	}
}

// readByConnect returns the options that package connect and its JDBC driver read by name.
func readByConnect(t *testing.T) (names []string) {
	visit := func(n ast.Node) {
		switch n := n.(type) {
		case *ast.CallExpr: // o.take("a"), o.flag("a"), r.limit(o, "a") and bound("a", "b")
			name := fmt.Sprint(n.Fun)
			if method, ok := n.Fun.(*ast.SelectorExpr); ok {
				name = method.Sel.Name
			}
			if slices.Contains([]string{"take", "flag", "limit", "bound"}, name) {
				names = append(names, literals(n)...)
			}
		case *ast.IndexExpr: // o["a"]
			if fmt.Sprint(n.X) == "o" {
				names = append(names, literals(n.Index)...)
			}
		case *ast.RangeStmt: // a loop that takes each name of a list
			if list, ok := n.X.(*ast.CompositeLit); ok && takes(n.Body) {
				for _, item := range list.Elts {
					names = append(names, literals(item)[0])
				}
			}
		}
	}
	inspect(t, "../*.go", visit)
	inspect(t, "../jdbc/*.go", visit)
	// The server adds the first itself, and reads the second by a constant.
	return append(slices.DeleteFunc(names, func(name string) bool { return name == "snapshot" }), "weir.batches")
}

func takes(body ast.Node) (found bool) {
	ast.Inspect(body, func(n ast.Node) bool {
		method, ok := n.(*ast.SelectorExpr)
		found = found || ok && (method.Sel.Name == "take" || method.Sel.Name == "flag")
		return true
	})
	return found
}

// readBySQL returns the options in the tables by which SQL checks those that package connect hands to it.
func readBySQL(t *testing.T) (names []string) {
	visit := func(n ast.Node) {
		table, ok := n.(*ast.ValueSpec)
		if !ok {
			return
		}
		switch table.Names[0].Name {
		case "listOptions", "textWriteOptions", "settingOptions":
			names = append(names, literals(table)...)
		case "writeOptions":
			for _, format := range table.Values[0].(*ast.CompositeLit).Elts {
				names = append(names, literals(format.(*ast.KeyValueExpr).Value)...)
			}
		case "knownOptions":
			for _, row := range table.Values[0].(*ast.CompositeLit).Elts {
				if cells := row.(*ast.CompositeLit).Elts; literals(cells[0])[0] != "*_xml" {
					names = append(names, literals(cells[1])...)
				}
			}
		}
	}
	inspect(t, "../write_delta.go", visit)
	inspect(t, "../../internal/external/*.go", visit)
	inspect(t, "../../../deltalake/dialect/records.go", visit)
	// The last two are applied in package external without a table.
	return append(slices.DeleteFunc(names, func(name string) bool { return name == "snapshot" }), "comment", "codec")
}

// An option that the code reads never reaches it unless it is declared, and one that is declared as obeyed is read.
func TestCodeReadsExactlyTheObeyedOptions(t *testing.T) {
	read := slices.Concat(readByConnect(t), readBySQL(t))
	var obeyed []string
	for _, r := range rules {
		if r.Effect == Obeyed && r.Methods != Session {
			obeyed = append(obeyed, strings.Fields(strings.ToLower(r.Names))...)
		}
	}
	for _, name := range read {
		if !slices.Contains(obeyed, name) {
			t.Errorf("the code reads the option %s: declare its effect in rules.go", name)
		}
	}
	for _, name := range obeyed {
		if !slices.Contains(read, name) && !strings.Contains(name, "*") {
			t.Errorf("rules.go says that the option %s is obeyed, and no code reads it", name)
		}
	}
}

// Every setting that the server or the engine names has a rule of its own, and not only one for unknown settings.
func TestSettingsOfTheCodeAreDeclared(t *testing.T) {
	catchAll := sessionRules[len(sessionRules)-3:]
	check := func(key string) {
		isKey := strings.HasPrefix(key, "spark.") || strings.HasPrefix(key, "hive.")
		if isKey && !strings.HasSuffix(key, ".") && slices.Contains(catchAll, Find(Session, Session, key, "")) {
			t.Errorf("the code names the setting %s: declare its effect in settings.go", key)
		}
	}
	visit := func(n ast.Node) {
		switch n := n.(type) {
		case *ast.BasicLit:
			if words := literals(n); len(words) == 1 && !strings.HasPrefix(words[0], "spark.read.") {
				check(words[0])
			}
		case *ast.BinaryExpr:
			if fmt.Sprint(n.X) == "deltaSetting" {
				check(delta + literals(n.Y)[0])
			}
		}
	}
	inspect(t, "../*.go", visit)
	inspect(t, "../../internal/sparksql/settings.go", visit)
	inspect(t, "../../../deltalake/dialect/settings.go", visit)
}
