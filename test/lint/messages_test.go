package lint

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

// textReaders are the functions (file:function) and folders that may branch on the text of a message, and why.
var textReaders = map[string]string{
	"node/systems.go:failedAtTruncate": "the failure of a job is stored only as text",
	"project/sqljob/blame.go:originOf": "the failure of a job is stored only as text",

	"cluster/keys.go:aboutCertificate":           "crypto/tls has no error values for its alerts",
	"cluster/voters.go:noOtherVoter":             "hashicorp/raft has no error value for it",
	"cmd/weir/cli/config.go:syntaxError":         "the YAML library's errors are text",
	"connectors/redis/driver/client.go:replyHas": "the error replies of Redis are text",
	"internal/objstore/gcs/gcs.go:judge":         "Google's field reason is a code",
	"taskmanager/pack/build.go:outsideModule":    "the go command answers in text",
	"taskmanager/pack/plugin.go:notMapped":       "the dynamic loader answers in text",
	"internal/sftp/dial.go:loginRefused":         "x/crypto/ssh has no error value for it",
	"internal/yamlfile/file.go:syntaxError":      "the YAML library's errors are text, with the line in it",
	"web/sso/provider.go:refusedForGood":         "go-oidc has the status of a response only in the text",
	"node/secrets.go:isOwnDiskFull":              "workers send the operating system's error only as text",
	"sql/tables.go:explain":                      "DuckDB's errors have only a broad type, and the name at fault is in the text",
	"sql/internal/duck/hints.go:WithoutLine":     "DuckDB puts the excerpt of a query into the text",

	"connectors/kafka/driver/outcome.go:unknownRequest": "franz-go does not export that error",

	"connectors/internal/batchtest":  "test code",
	"internal/objstore/objstoretest": "test code",
	"test":                           "test code",
}

// Rewording a message changes no behaviour.
func TestNoDecisionOnMessageText(t *testing.T) {
	var bad []string
	allowed, used := textReaders, map[string]bool{}
	for _, f := range mustFiles(t) {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || f.test {
				continue
			}
			for _, n := range textDecisions(fn) {
				if !exceptFor(allowed, used, f.path+":"+fn.Name.Name) && !exceptFor(allowed, used, f.path) {
					bad = append(bad, f.at(n)+": in "+fn.Name.Name)
				}
			}
		}
	}
	for where := range allowed {
		if !used[where] {
			bad = append(bad, where+": its exception is not needed any more: take it out of messages_test.go")
		}
	}
	report(t, "code never branches on the text of an error or a reason. Cure: use an error value, or send a code beside "+
		"the text; for another project's error that has only text, write one function and name it in messages_test.go", bad)
}

// The names by which message text is recognized, and the functions of package strings that test a text.
var (
	messageFields = []string{"Reason", "Why", "Error", "Message", "Result", "Trouble"}
	messageNames  = []string{"reason", "why"}
	textTests     = []string{"Contains", "HasPrefix", "HasSuffix", "Index", "LastIndex", "Cut", "CutPrefix", "CutSuffix", "EqualFold"}
)

// textDecisions returns the places where a function searches a message, or compares it with a literal. A message is
// what an Error method returns, a field or variable with one of the usual names, or a variable derived from those
// through package strings. Cutting a message at punctuation and trimming it are formatting, and are allowed.
func textDecisions(fn *ast.FuncDecl) (found []ast.Node) {
	derived := slices.Clone(messageNames)
	var isMessage func(x ast.Expr) bool
	isMessage = func(x ast.Expr) bool {
		switch x := x.(type) {
		case *ast.Ident:
			return slices.Contains(derived, x.Name)
		case *ast.SelectorExpr:
			return slices.Contains(messageFields, x.Sel.Name)
		case *ast.CallExpr:
			on, name := callee(x)
			return len(x.Args) == 0 && (name == "Error" || name == "Message") || on == "strings" && isMessage(x.Args[0])
		}
		return false
	}
	ast.Inspect(fn, func(n ast.Node) bool {
		decides := false
		switch n := n.(type) {
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				if name, ok := n.Lhs[i].(*ast.Ident); ok && isMessage(value) {
					derived = append(derived, name.Name)
				}
			}
		case *ast.CallExpr:
			switch on, name := callee(n); {
			case on == "strings" && slices.Contains(textTests, name):
				_, literal := n.Args[1].(*ast.BasicLit)
				decides = slices.ContainsFunc(n.Args, isMessage) && (!literal || hasWords(n.Args[1]))
			case name == "MatchString" || strings.HasPrefix(name, "Find") && strings.Contains(name, "String"):
				decides = slices.ContainsFunc(n.Args, isMessage)
			}
		case *ast.BinaryExpr:
			decides = (n.Op == token.EQL || n.Op == token.NEQ) && (isMessage(n.X) && hasWords(n.Y) || isMessage(n.Y) && hasWords(n.X))
		case *ast.SwitchStmt:
			decides = isMessage(n.Tag) && slices.ContainsFunc(n.Body.List, func(s ast.Stmt) bool {
				return slices.ContainsFunc(s.(*ast.CaseClause).List, hasWords)
			})
		}
		if decides {
			found = append(found, n)
		}
		return true
	})
	return found
}

// callee returns the two names of a call such as strings.Cut(...). on is empty if it is no plain name.
func callee(call *ast.CallExpr) (on, name string) {
	sel, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	if x, ok := sel.X.(*ast.Ident); ok {
		on = x.Name
	}
	return on, sel.Sel.Name
}

// hasWords reports whether x is a string literal with a letter in it.
func hasWords(x ast.Expr) bool {
	lit, ok := x.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return false
	}
	text, err := strconv.Unquote(lit.Value)
	return err == nil && strings.ContainsFunc(text, unicode.IsLetter)
}

// The rule notices what it should, and allows formatting.
func TestTextDecisions(t *testing.T) {
	for src, want := range map[string]int{
		`_ = strings.Contains(err.Error(), "is full")`:                        1,
		`_ = strings.HasPrefix(text, ErrFull.Error())`:                        1,
		`_ = strings.Contains(reason, other.Sentence)`:                        1,
		`s := strings.ToLower(err.Error()); _ = strings.HasSuffix(s, "full")`: 1,
		`_ = pattern.FindStringSubmatch(job.Reason)`:                          1,
		`_ = "is full" != err.Error()`:                                        1,
		`switch m.Reason { case "is full": }`:                                 1,
		`_ = m.Reason == "" || err.Error() != logged`:                         0,
		`line, _, _ := strings.Cut(reason, "\n")`:                             0,
		`_ = strings.TrimPrefix(err.Error(), "deltalake: ")`:                  0,
		`switch { case strings.Contains(path, "tmp"): }`:                      0,
	} {
		f := parse(token.NewFileSet(), &pkg{}, "x/x.go", []byte("package x\nfunc f() {"+src+"}"), false)
		if f == nil {
			t.Fatalf("%s does not parse", src)
		}
		if got := len(textDecisions(f.ast.Decls[0].(*ast.FuncDecl))); got != want {
			t.Errorf("%s: %d decisions, want %d", src, got, want)
		}
	}
}
