package flowjob_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	gen "github.com/weirstream/weir/connectors/gen/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// allOptions returns options and those within their blocks.
func allOptions(options []spec.Option) (all []spec.Option) {
	for _, o := range options {
		all = append(append(all, o), allOptions(o.Options)...)
	}
	return all
}

// optionsByFolder returns the options of all Specs, by the folder of the connector.
func optionsByFolder() map[string][]spec.Option {
	by := map[string][]spec.Option{}
	add := func(driver any, e *spec.Endpoint) {
		folder := filepath.Base(filepath.Dir(reflect.TypeOf(driver).PkgPath()))
		if folder == "internal" { // a driver that databases share
			folder = e.Name
		}
		by[folder] = append(by[folder], allOptions(e.Options)...)
	}
	for _, s := range builtin.Connectors().Sources() {
		add(s.Driver, &s.Endpoint)
	}
	for _, s := range builtin.Connectors().Sinks() {
		add(s.Driver, &s.Endpoint)
	}
	by["gen"] = append(by["gen"], gen.Spec().Source.Options...) // which datagen builds on
	delete(by, "console")                                       // flows have their own driver for it
	return by
}

// inspect calls visit for each function of the declaration package and the driver of a connector, except its Spec.
func inspect(t *testing.T, folder string, visit func(file string, f *ast.FuncDecl)) {
	declarations, err := filepath.Glob("../../connectors/" + folder + "/*.go")
	check(t, err)
	drivers, err := filepath.Glob("../../connectors/" + folder + "/driver/*.go")
	check(t, err)
	for _, file := range append(declarations, drivers...) {
		if strings.HasSuffix(file, "_test.go") || filepath.Base(file) == "spec.go" {
			continue
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		check(t, err)
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				visit(file, f)
			}
		}
	}
}

func literal(n ast.Node) (string, bool) {
	l, ok := n.(*ast.BasicLit)
	if !ok || l.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(l.Value)
	return text, err == nil
}

// nameOf returns the last name of an expression such as f or a.b.f.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

// calls reports whether a node calls a function of package option.
func calls(n ast.Node, function string) bool {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return false
	}
	f, ok := call.Fun.(*ast.SelectorExpr)
	return ok && nameOf(f.X) == "option" && f.Sel.Name == function
}

// takesOptionName are the functions whose first argument is the stored name of an option: the getters of option.Set,
// and the setters of the Go declarations.
var takesOptionName = strings.Fields("Has Text Whole Fraction Switch Span Size Moment List " +
	"set text declare reading limit expressed expression sourceSetting sinkSetting")

// Every option that a Go declaration sets or a driver reads is in the connector's Spec, and so is available to flows
// unless it is marked as internal.
func TestSpecsHaveAllOptions(t *testing.T) {
	found := 0
	for folder, options := range optionsByFolder() {
		inspect(t, folder, func(file string, f *ast.FuncDecl) {
			if folder == "mysql" && slices.Contains([]string{"server.go", "tls.go"}, filepath.Base(file)) { // they read the settings of a connection
				return
			}
			ast.Inspect(f, func(n ast.Node) bool {
				var name string
				switch n := n.(type) {
				case *ast.IndexExpr:
					if strings.EqualFold(nameOf(n.X), "options") {
						name, _ = literal(n.Index)
					}
				case *ast.CallExpr:
					if len(n.Args) > 0 && slices.Contains(takesOptionName, nameOf(n.Fun)) {
						name, _ = literal(n.Args[0])
					}
				}
				if name == "" {
					return true
				}
				found++
				if !slices.ContainsFunc(options, func(o spec.Option) bool {
					return o.StoredName() == name || o.Type == spec.Map && strings.HasPrefix(name, o.Stored) && strings.Contains(name, ".")
				}) {
					t.Errorf("%s: %s uses the option %q, which is not in the Spec", file, f.Name, name)
				}
				return true
			})
		})
	}
	if found < 300 {
		t.Errorf("only %d uses of options were found: the test no longer understands the code", found)
	}
}

// A driver's message names a Go function, or an option by a spelling that flows do not have, only through option.Advice.
// Functions that call option.Read are exempt, because a Spec refuses a flow's mistakes before they run.
func TestMessagesSuitTheFrontEnd(t *testing.T) {
	for folder, options := range optionsByFolder() {
		words := []string{`\b` + folder + `\.[A-Z]\w+\(`}
		for _, o := range options {
			if o.Stored != "" && strings.Contains(o.Stored, "_") {
				words = append(words, `\b`+o.Stored+`\b`)
			}
		}
		foreign := regexp.MustCompile(strings.Join(words, "|"))
		inspect(t, folder, func(file string, f *ast.FuncDecl) {
			var messages []string
			checksOptions := false
			ast.Inspect(f, func(n ast.Node) bool {
				checksOptions = checksOptions || calls(n, "Read")
				if text, ok := literal(n); ok && strings.Contains(text, " ") && foreign.MatchString(text) {
					messages = append(messages, text)
				}
				return !calls(n, "Advice")
			})
			if len(messages) > 0 && !checksOptions && strings.Contains(file, "/driver/") {
				t.Errorf("%s: %s says %q, which the author of a flow cannot follow: use option.Advice", file, f.Name, messages)
			}
		})
	}
}

// Each option that a front end offers is documented and has a valid default, and no two have the same name.
func TestOptionsAreWellFormed(t *testing.T) {
	each := func(name string, e *spec.Endpoint, offered []spec.Option) {
		for _, o := range allOptions(offered) {
			if !strings.HasSuffix(o.Doc, ".") || o.Default != "" && o.Check(o.Default) != nil {
				t.Errorf("%s: %s has the text %q and the default %q", name, o.Name, o.Doc, o.Default)
			}
		}
		for _, options := range [][]spec.Option{offered, spec.StoredOptions(e.Options)} {
			names := map[string]bool{}
			for _, o := range options {
				names[o.Name] = true
			}
			if len(names) != len(options) {
				t.Errorf("%s has one of these options twice: %q", name, slices.Sorted(maps.Keys(names)))
			}
		}
		if e.BadRecords != e.Stores(spi.BadRecordsOption) {
			t.Errorf("%s: BadRecords is %v", name, e.BadRecords)
		}
	}
	for _, s := range builtin.Connectors().Sources() {
		each(s.Name+" source", &s.Endpoint, s.Offered())
		if bounder, ok := s.Driver.(spi.Bounder); ok {
			if _, err := bounder.Bound(dataflow.Connector{Kind: s.Kind}); s.Bounded != (err == nil) {
				t.Errorf("%s source: Bounded is %v, but its driver says %v", s.Name, s.Bounded, err)
			}
		}
	}
	for _, s := range builtin.Connectors().Sinks() {
		each(s.Name+" sink", &s.Endpoint, s.Offered())
	}
}
