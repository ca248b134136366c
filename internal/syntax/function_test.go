package syntax

import (
	"strings"
	"testing"
)

func TestCreateFunction(t *testing.T) {
	const head = "CREATE FUNCTION f(a int) RETURNS int LANGUAGE PYTHON"
	for text, want := range map[string]string{
		head + " AS $$ return a // 2 # it's; \\n -- $$":                               head + " AS $$ return a // 2 # it's; \\n -- $$",
		head + " AS $x$ return '$$' $x$":                                              head + " AS $py$ return '$$' $py$",
		head + " AS $x$#$$x$":                                                         head + " AS $py$#$$py$",
		"create function f(a int) returns int as 'm.g' language python":               head + " AS 'm.g'",
		head + " handler = 'g' returns null on null input deterministic as $$ pass$$": head + " DETERMINISTIC RETURNS NULL ON NULL INPUT HANDLER 'g' AS $$ pass$$",
		"create function f as 'm.g' language python":                                  "a signature",
		head:                                    "AS $$ code $$",
		head + " AS $$ return 1":                "closed",
		head + " packages = ('numpy') AS 'm.g'": "requirements.txt",
		head + " deterministic not deterministic":    "contradicts",
		strings.Replace(head, "S int", "S table", 1): "RETURNS TABLE is not supported",
	} {
		for _, d := range []Dialect{DuckDB, Spark, Flink} {
			statements, mistakes := ParseScript(text, d)
			switch {
			case mistakes != nil && (strings.HasPrefix(want, "CREATE") || !strings.Contains(mistakes[0].Message, want)):
				t.Errorf("%s: %v, want %s", text, mistakes[0], want)
			case mistakes == nil && (len(statements) != 1 || Print(statements[0], d) != want):
				t.Errorf("%s: got %s, want %s", text, Print(statements[0], d), want)
			}
		}
	}
}

func TestDollarsAreLettersOutsideOfFunctions(t *testing.T) {
	statements, mistakes := ParseScript("CREATE FUNCTION f() RETURNS int LANGUAGE PYTHON AS 'm.f'; SELECT function AS $$a, b AS $$", Spark)
	if mistakes != nil || len(statements[1].(*Query).Body.(*Select).Items) != 2 {
		t.Fatal(statements, mistakes)
	}
}
