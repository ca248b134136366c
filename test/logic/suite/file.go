package suite

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	indent       = "  "
	continuation = indent + "> "
	separator    = " | "
)

// Settings decide what the text of a case means.
type Settings struct {
	Dialect string
	NonANSI bool
	Zone    string
}

// A Kind is the directive that starts a case.
type Kind string

// The kinds of cases.
const (
	Expr    Kind = "expr"    // has a value or an error for each row of a table
	Query   Kind = "query"   // has rows in any order
	Ordered Kind = "ordered" // has rows in order, in the places that have an order
	Schema  Kind = "schema"  // is a query of which only the columns count
)

// A Case is an expression or a query with its answer.
type Case struct {
	Settings
	Kind  Kind
	Text  string
	From  *Table // that an expression reads
	Judge string
	Want  Answer

	File *File
	Line int

	only       []string           // places; nil stands for all
	exceptions map[string]*Answer // by place; nil skips it
	block      *block
}

// A File is a parsed file of cases.
type File struct {
	Path   string
	Tables map[string]*Table
	Cases  []*Case
	blocks []*block
}

// A block is a line that is not indented, with the indented lines below it.
type block struct {
	line int
	head string
	body []string
}

// Load reads a file.
func Load(path string) (*File, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Parse(path, string(text))
}

// Parse reads the text of a file. Included files are relative to path.
func Parse(path, text string) (*File, error) {
	f := &File{Path: path, Tables: map[string]*Table{}}
	var last *block
	for i, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		switch {
		case last == nil || !strings.HasPrefix(line, indent):
			last = &block{line: i + 1, head: line}
			f.blocks = append(f.blocks, last)
		case strings.HasPrefix(line, continuation):
			last.head += "\n" + line[len(continuation):]
		default:
			last.body = append(last.body, line[len(indent):])
		}
	}
	next := Case{Settings: Settings{Dialect: "spark", Zone: "UTC"}, Judge: "spark", File: f}
	for _, b := range f.blocks {
		if err := f.directive(b, &next); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, b.line, err)
		}
	}
	return f, nil
}

// directive applies one block. next has the settings of the cases that follow.
func (f *File) directive(b *block, next *Case) (err error) {
	word, rest, _ := strings.Cut(b.head, " ")
	switch word {
	case string(Expr), string(Query), string(Ordered), string(Schema):
		c := *next
		c.Kind, c.Text, c.Line, c.block = Kind(word), rest, b.line, b
		if c.Kind == Expr && c.From == nil {
			return errors.New("an expression needs a table: write from TABLE before it")
		}
		c.Want, err = parseAnswer(c.Kind, b.body)
		f.Cases = append(f.Cases, &c)
		return err
	case "table":
		if f.Tables[rest] != nil {
			return fmt.Errorf("the table %s is defined twice", rest)
		}
		f.Tables[rest], err = parseTable(rest, b.body)
		return err
	case "skip", "differs":
		if (word == "skip") != (b.body == nil) || f.Cases == nil {
			return errors.New("skip and differs follow a case, and only differs has an answer")
		}
		return f.Cases[len(f.Cases)-1].addException(rest, b.body)
	case "include":
		other, err := Load(filepath.Join(filepath.Dir(f.Path), rest))
		if err != nil {
			return err
		}
		maps.Copy(f.Tables, other.Tables)
	default:
		err = next.set(word, rest)
	}
	if err == nil && b.body != nil {
		return errors.New("the indented lines below this one belong to no case")
	}
	return err
}

func (c *Case) set(name, value string) (err error) {
	switch name {
	case "", "#":
	case "dialect":
		c.Dialect = value
	case "ansi":
		ansi, err := strconv.ParseBool(value)
		c.NonANSI = !ansi
		return err
	case "zone":
		c.Zone = value
	case "judge":
		c.Judge = value
	case "only":
		c.only, err = parseMarker(value)
	case "from":
		c.From = c.File.Tables[value]
		if c.From == nil {
			return fmt.Errorf("there is no table %s", value)
		}
	default:
		return fmt.Errorf("there is no directive %q", name)
	}
	return err
}

var placeNames = []string{"evaluator", "batch", "view", "retract", "select", "step", "rule", "update"}

// parseMarker returns the places of "PLACE...: REASON".
func parseMarker(text string) ([]string, error) {
	names, reason, _ := strings.Cut(text, ": ")
	if strings.TrimSpace(reason) == "" {
		return nil, errors.New("a marker needs a reason after its places and a colon")
	}
	return parsePlaces(names)
}

func parsePlaces(text string) ([]string, error) {
	if text == "all" {
		return placeNames, nil
	}
	names := strings.Split(text, ",")
	for _, name := range names {
		if !slices.Contains(placeNames, name) {
			return nil, fmt.Errorf("there is no place %q: use all, or some of %s", name, strings.Join(placeNames, ","))
		}
	}
	return names, nil
}

func (c *Case) addException(marker string, body []string) error {
	places, err := parseMarker(marker)
	if err != nil {
		return err
	}
	answer, err := parseAnswer(c.Kind, body)
	if c.exceptions == nil {
		c.exceptions = map[string]*Answer{}
	}
	for _, place := range places {
		c.exceptions[place] = nil
		if body != nil {
			c.exceptions[place] = &answer
		}
	}
	return err
}

// in returns the case with the answer that it has in a place, or nil if a marker leaves the place out.
func (c *Case) in(place string) *Case {
	answer, marked := c.exceptions[place]
	if marked && answer == nil || c.only != nil && !slices.Contains(c.only, place) {
		return nil
	}
	own := *c
	if marked {
		own.Want = *answer
	}
	return &own
}

// String returns the text of the file, with the answers that were recorded since it was read.
func (f *File) String() string {
	var text strings.Builder
	for _, b := range f.blocks {
		text.WriteString(continued(b.head) + "\n")
		for _, line := range b.body {
			text.WriteString(indent + line + "\n")
		}
	}
	return text.String()
}

func continued(text string) string { return strings.ReplaceAll(text, "\n", "\n"+continuation) }

// A Judge returns an answer for each of some cases.
type Judge func([]*Case) ([]Answer, error)

// Record asks the judges for the answers that cases lack. It never replaces an answer.
func Record(judges map[string]Judge, files ...*File) error {
	open := map[string][]*Case{}
	for _, f := range files {
		for _, c := range f.Cases {
			if c.block.body == nil {
				open[c.Judge] = append(open[c.Judge], c)
			}
		}
	}
	for name, cases := range open {
		if judges[name] == nil {
			return fmt.Errorf("%s: the judge %s cannot be asked here: write the answer by hand", cases[0].where(), name)
		}
		answers, err := judges[name](cases)
		if err != nil {
			return err
		}
		for i, c := range cases {
			c.Want, c.block.body = answers[i], answers[i].lines(c.Kind)
		}
	}
	return nil
}

func (c *Case) where() string { return fmt.Sprintf("%s:%d", c.File.Path, c.Line) }
