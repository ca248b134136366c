package udf

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weirstream/weir/internal/syntax"
)

func libraryOf(files map[string]string) *Library {
	folder := fstest.MapFS{}
	for name, content := range files {
		folder[name] = &fstest.MapFile{Data: []byte(content)}
	}
	return &Library{Folder: "functions", FS: folder, Paths: slices.Sorted(maps.Keys(files))}
}

// tryDeclare returns the function of a statement that starts after CREATE FUNCTION.
func tryDeclare(t testing.TB, l *Library, text string) (*Function, *syntax.Error) {
	t.Helper()
	text = "CREATE FUNCTION " + text + " LANGUAGE PYTHON"
	s, err := syntax.Parse(text, syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	return NewScope(l).Declare(s.(*syntax.CreateFunction), Source{File: "functions/f.sql", Text: text})
}

func declare(t testing.TB, l *Library, text string) *Function {
	t.Helper()
	f, err := tryDeclare(t, l, text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

var folder = map[string]string{
	"fraud.py": "import os, \\\n  features\nMODEL = load('models/fraud.pkl')", "features/__init__.py": "", "features/time.py": "",
	"churn.py": "MODEL = load(f'models/{kind}.pkl')", "train.py": "import fraud", "README.md": "",
	"models/fraud.pkl": "\xff\x00", "models/churn.pkl": "", "stop words.txt": "",
}

func TestFunctionsGetTheFilesThatTheyName(t *testing.T) {
	for body, want := range map[string]string{
		"'fraud.score'": "features/__init__.py features/time.py fraud.py models/fraud.pkl",
		"'churn.score'": "churn.py models/churn.pkl models/fraud.pkl",
		"$$ return fraud + open('stop words.txt') $$": "stop words.txt",
		"$$ from features.time import hour $$":        "features/__init__.py features/time.py",
		"'math.sqrt'":                                 "",
	} {
		f := declare(t, libraryOf(folder), "f() RETURNS INT AS "+body)
		if got := strings.Join(slices.Sorted(maps.Keys(f.Files)), " "); got != want {
			t.Errorf("%s gets %q, want %q", body, got, want)
		}
	}
}

func TestVersionFollowsWhatAFunctionUses(t *testing.T) {
	const text = "f(a INT) RETURNS INT AS 'fraud.score'"
	id := declare(t, libraryOf(folder), text).ID()
	for file, changes := range map[string]bool{"models/fraud.pkl": true, "features/time.py": true, "models/churn.pkl": false, "train.py": false, "new.txt": false} {
		edited := maps.Clone(folder)
		edited[file] += "#"
		if now := declare(t, libraryOf(edited), text).ID(); (now != id) != changes {
			t.Errorf("a change of %s turns %s into %s", file, id, now)
		}
	}
	pinned := libraryOf(folder)
	pinned.Requirements = "numpy==2.0\n"
	if declare(t, pinned, text).ID() == id || declare(t, libraryOf(folder), "\n\n"+text+" COMMENT 'moved'").ID() != id {
		t.Error("requirements must change the version, and a position or a comment must not")
	}
}

// Stored plans call functions by their IDs, so these bytes must always give this ID.
func TestStoredBundle(t *testing.T) {
	const stored = `{"functions":[{"name":"F","parameters":[{"name":"a","type":"array\u003cint\u003e"}],"returns":"decimal(5,2)","handler":"m.f",` +
		`"files":{"m.py":"2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881"},"file":"functions/f.sql","line":1,"folder":"functions","local":true}],` +
		`"files":{"2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881":"eA=="}}`
	var b Bundle
	if err := json.Unmarshal([]byte(stored), &b); err != nil || b[0].ID() != "f#acbaae16b4a68a02" {
		t.Fatal(b, err)
	}
	if again, err := json.Marshal(b); err != nil || string(again) != stored {
		t.Errorf("%s, %v", again, err)
	}
	for from, to := range map[string]string{`"eA=="`: `"eQ=="`, `"m.py"`: `"../m.py"`, `"line"`: `"lines"`} {
		if json.Unmarshal([]byte(strings.Replace(stored, from, to, 1)), &b) == nil {
			t.Errorf("%s is accepted", to)
		}
	}
}

func TestMistakesInDeclarations(t *testing.T) {
	l := libraryOf(map[string]string{"big.pkl": strings.Repeat("x", MaxBytes+1)})
	for text, want := range map[string]string{
		"Upper(a INT) RETURNS INT AS 'm.f'":           "column 17: Upper is a built-in function",
		"f() RETURNS INT AS 'return 1'":               "between $$",
		"f() RETURNS INT AS $$ $$":                    "no code",
		"f() RETURNS INT AS 'm.f' HANDLER 'g'":        "remove it",
		"f(v VARIANT) RETURNS INT AS 'm.f'":           "variant",
		"f() RETURNS NUMBER AS 'm.f'":                 "type number is not supported",
		"f() RETURNS INT AS $$ open('big.pkl') $$":    "functions/big.pkl, the files of f are larger than 16 MiB",
		"f() RETURNS STRUCT<a INT NOT NULL> AS 'm.f'": "NOT NULL",
	} {
		if _, err := tryDeclare(t, l, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
