package catalog

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/clock"
)

// What the process to be killed is told by the one that kills it.
const changesLake, changesSeed = "WEIR_CATALOG_LAKE", "WEIR_CATALOG_SEED"

// names are what tables are called in the test: few, so that changes meet.
var names = []string{"a.t", "a.u", "b.t", "b.u"}

// An act is one change: of a name, or of two.
type act struct{ kind, name, to, mark string }

func (a act) String() string { return strings.Join([]string{a.kind, a.name, a.to, a.mark}, " ") }

// next picks a change that can be done where tables have these marks.
func next(r *rand.Rand, marks map[string]string, n int) act {
	a := act{name: names[r.IntN(len(names))], mark: fmt.Sprintf("m%d", n)}
	if marks[a.name] == "" {
		a.kind = []string{"view", "table"}[r.IntN(2)]
		return a
	}
	a.kind = []string{"alter", "drop", "rename", "rename", "grant"}[r.IntN(5)]
	if a.kind == "rename" {
		if a.to = names[r.IntN(len(names))]; marks[a.to] != "" {
			a.kind, a.to = "alter", ""
		}
	}
	return a
}

// done returns what marks are after a change.
func (a act) done(marks map[string]string) map[string]string {
	marks = maps.Clone(marks)
	switch a.kind {
	case "drop":
		delete(marks, a.name)
	case "rename":
		marks[a.to] = marks[a.name]
		delete(marks, a.name)
	case "grant":
		marks["rights"] = a.mark
	default:
		marks[a.name] = a.mark
	}
	return marks
}

func (a act) do(t *testing.T, c *Catalog) error {
	database, name, _ := strings.Cut(a.name, ".")
	e := Entry{Database: database, Name: name, Hive: []byte(strconv.Quote(a.mark))}
	switch a.kind {
	case "view":
		e.View = &View{SQL: "select 1"}
		return c.Create(t.Context(), e)
	case "table":
		e.Managed = true
		return c.Create(t.Context(), e)
	case "drop":
		return c.Drop(t.Context(), database, name, true)
	case "grant":
		return c.ChangeRights(t.Context(), Person{Admin: true}, "a", func(g *Grants) { g.Owner = a.mark })
	}
	old, err := c.Table(t.Context(), database, name)
	if err != nil {
		return err
	}
	e.View, e.Managed = old.View, old.Managed
	if a.kind == "rename" {
		e.Hive = old.Hive
		e.Database, e.Name, _ = strings.Cut(a.to, ".")
	}
	return c.Alter(t.Context(), database, name, e)
}

// marksOf reads all tables and the owner of a.
func marksOf(t *testing.T, c *Catalog) map[string]string {
	t.Helper()
	marks := map[string]string{}
	for _, n := range names {
		database, name, _ := strings.Cut(n, ".")
		e, err := c.Table(t.Context(), database, name)
		listed, lerr := c.Tables(t.Context(), database)
		if lerr != nil || slices.Contains(listed, name) != (err == nil) {
			t.Errorf("%s is listed among %v, and %v", n, listed, errors.Join(err, lerr))
		}
		if errors.Is(err, ErrNotFound) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		marks[n], _ = strconv.Unquote(string(e.Hive))
		if _, err := os.Stat(c.folder + "/" + database + "/" + name); e.View == nil && err != nil {
			t.Errorf("%s has no files: %v", n, err)
		}
	}
	r, err := c.Rights(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if g := r.Databases["a"]; g != nil {
		marks["rights"] = g.Owner
	}
	return marks
}

// TestChanges is the process that is killed: it says each change before it begins.
func TestChanges(t *testing.T) {
	lake := os.Getenv(changesLake)
	if lake == "" {
		return // nobody kills it
	}
	seed, err := strconv.ParseUint(os.Getenv(changesSeed), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	c, err := Open(t.Context(), lake, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	r, marks := rand.New(rand.NewPCG(seed, 0)), marksOf(t, c)
	for n := range 1000 {
		a := next(r, marks, int(seed)*1000+n)
		fmt.Println("change", a)
		if err := a.do(t, c); err != nil {
			fmt.Println("failed", a, err)
			return
		}
		marks = a.done(marks)
	}
}

// A process that changes names and rights is killed at any moment: each change is there whole or not
// at all, and the next process goes on. WEIR_FAULTS=full kills 200 of them.
func TestKilledWhileChanging(t *testing.T) {
	t.Parallel()
	kills := 20
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 200
	}
	c, err := Open(t.Context(), t.TempDir(), clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range []string{"a", "b"} {
		if err := c.Create(t.Context(), Entry{Database: d}); err != nil {
			t.Fatal(err)
		}
	}
	whole, absent, marks := 0, 0, map[string]string{}
	for kill := range kills {
		r := rand.New(rand.NewPCG(uint64(kill), 1))
		cmd := exec.Command(os.Args[0], "-test.run=^TestChanges$")
		cmd.Env = append(os.Environ(), changesLake+"="+c.folder, fmt.Sprintf("%s=%d", changesSeed, kill))
		said, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		var last act
		before, lines := marks, bufio.NewScanner(said)
		for left := 5 + r.IntN(60); lines.Scan(); left-- {
			words := strings.Split(lines.Text()+"   ", " ")
			if words[0] == "failed" {
				t.Errorf("kill %d: %s", kill, lines.Text())
			}
			if words[0] != "change" {
				continue
			}
			if last.kind != "" {
				before = last.done(before)
			}
			last = act{words[1], words[2], words[3], words[4]}
			if left == 0 {
				for range r.IntN(1 << 22) { // some way into the change
				}
				_ = cmd.Process.Kill() // it may have ended
			}
		}
		_ = cmd.Wait() // it was killed
		after := last.done(before)
		switch marks = marksOf(t, c); {
		case maps.Equal(marks, after):
			whole++
		case maps.Equal(marks, before):
			absent++
		default:
			t.Fatalf("kill %d during %s: there are %v, neither %v nor %v", kill, last, marks, before, after)
		}
	}
	t.Logf("%d kills: %d changes were whole, %d absent", kills, whole, absent)
}
