// Package yamlfile reads YAML that people write, and says of each mistake where it is.
//
// Concurrency: a Reader belongs to one goroutine.
package yamlfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
)

// A Fault is one mistake in a file.
type Fault struct {
	File         string `json:"file"`
	Line, Column int
	Text         string `json:"text"`
}

func (f Fault) Error() string { return fmt.Sprintf("%s:%d:%d: %s", f.File, f.Line, f.Column, f.Text) }

// Faults are all mistakes of a file, by line.
type Faults []Fault

func (f Faults) Error() string {
	lines := make([]string, len(f))
	for i := range f {
		lines[i] = f[i].Error()
	}
	return strings.Join(lines, "\n")
}

// A Reader gathers mistakes while a file is read.
type Reader struct {
	File string
	All  Faults
}

var yamlLine = regexp.MustCompile(`line (\d+): (.*)`)

// Parse returns the mapping that text is, nil where it is none. begins says how one begins.
func (r *Reader) Parse(text []byte, begins string) *yaml.Node {
	doc, second, err := documents(text)
	if err != nil {
		at, said := syntaxError(text, err)
		r.At(at, "this is not valid YAML: %s", said)
		return nil
	}
	if len(doc.Content) == 0 || doc.Content[0].Kind != yaml.MappingNode {
		r.At(&yaml.Node{Line: 1, Column: 1}, "%s", begins)
		return nil
	}
	if second != nil {
		r.At(second, "a second document begins here, and a file holds only one: move it to a file of its own")
		return nil
	}
	if err := CheckAliases(doc, MaxAliasValues); err != nil {
		r.At(err.Alias, "%s", err)
		return nil
	}
	return doc.Content[0]
}

// syntaxError returns the place and an explanation of an error of the YAML library, which gives both only as text.
func syntaxError(text []byte, err error) (*yaml.Node, string) {
	at := &yaml.Node{Line: 1, Column: 1}
	said := strings.TrimPrefix(err.Error(), "yaml: ")
	m := yamlLine.FindStringSubmatch(said)
	if m != nil {
		at.Line, _ = strconv.Atoi(m[1]) //nolint:errcheck // digits
		said = m[2]
	}
	if tab := tabNear(text, at.Line, said); tab != nil {
		return tab, "the line is indented with a tab: use spaces"
	}
	lines := slices.Collect(bytes.Lines(text))
	if space := noBreakSpaceNear(lines, at.Line); space != nil {
		return space, "this is a no-break space, as in text from a web page: replace it by a space"
	}
	switch said {
	case "did not find expected key", "did not find expected '-' indicator":
		// The library names the start of the enclosing block. The mistake is in the first line that provokes it.
		at.Line = 1 + sort.Search(len(lines)-1, func(i int) bool {
			_, _, partial := documents(bytes.Join(lines[:i+1], nil))
			return partial != nil && partial.Error() == err.Error()
		})
		said = "the line does not fit the block above it: check its indentation, and quote the whole of a value " +
			"that begins with a quote or a bracket"
	case "did not find expected ',' or '}'", "did not find expected ',' or ']'":
		if m != nil { // The library counts these lines from 0.
			at.Line = min(at.Line+1, len(lines))
		}
		said = "a { or [ is not closed: add the missing bracket, comma or quote, and quote values that contain " +
			"commas or brackets"
	case "mapping values are not allowed in this context":
		said = "a colon is not expected here: check the indentation, write the line above as KEY: VALUE, " +
			"and quote values that contain a colon"
	case "could not find expected ':'":
		said = "the line has no key: write it as KEY: VALUE, with a space after the colon"
	case "found unexpected end of stream":
		said = "a quote is not closed: add the closing quote"
	case "did not find expected node content":
		said = "a value is missing: add it, or close the { or [ before it"
	case "found character that cannot start any token", "did not find expected alphabetic or numeric character":
		said = "a value begins with *, &, @, % or `, or has a ? within { }: put it in quotes"
	default:
		if strings.HasPrefix(said, "did not find expected") {
			said += ": put values with special characters in single quotes"
		}
	}
	return at, said
}

// documents returns the first document of a text, and the content of the next one that is not empty.
func documents(text []byte) (first, second *yaml.Node, err error) {
	d, first := yaml.NewDecoder(bytes.NewReader(text)), new(yaml.Node)
	err = d.Decode(first)
	for err == nil {
		var next yaml.Node
		err = d.Decode(&next)
		if err == nil && len(next.Content) > 0 && next.Content[0].ShortTag() != "!!null" {
			return first, next.Content[0], nil
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return first, nil, err
}

// structuralNoBreakSpace matches a line up to a no-break space that is meant as indentation, or as the space after a key.
var structuralNoBreakSpace = regexp.MustCompile(`^([ -]*|[^#'"]*:)\x{a0}`)

// noBreakSpaceNear returns such a space in the line that the YAML reader complains of, or in the one before, where it
// makes a line look unfinished.
func noBreakSpaceNear(lines [][]byte, line int) *yaml.Node {
	for n := max(1, line-1); n <= min(line+1, len(lines)); n++ {
		if before := structuralNoBreakSpace.Find(lines[n-1]); before != nil {
			return &yaml.Node{Line: n, Column: utf8.RuneCount(before)}
		}
	}
	return nil
}

// tabNear returns the tab in the indentation that the YAML reader complains of, nil if it means something else.
// Of some it names the line before.
func tabNear(text []byte, line int, said string) *yaml.Node {
	last := line
	if strings.Contains(said, " tab ") {
		last++
	} else if !strings.Contains(said, "cannot start any token") {
		return nil
	}
	lines := bytes.Split(text, []byte("\n"))
	for ; line <= min(last, len(lines)); line++ {
		if before := len(lines[line-1]) - len(bytes.TrimLeft(lines[line-1], " -")); bytes.HasPrefix(lines[line-1][before:], []byte("\t")) {
			return &yaml.Node{Line: line, Column: before + 1}
		}
	}
	return nil
}

// At reports a mistake at a node.
func (r *Reader) At(n *yaml.Node, format string, args ...any) { r.Within(n, 0, format, args...) }

// Within is At for a place in the text of a scalar.
func (r *Reader) Within(n *yaml.Node, offset int, format string, args ...any) {
	x := Fault{r.File, n.Line, n.Column, fmt.Sprintf(format, args...)}
	if n.Kind == yaml.ScalarNode && n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
		x.Column += offset
		if n.Style != 0 && offset > 0 {
			x.Column++ // the quote
		}
	}
	if !slices.Contains(r.All, x) {
		r.All = append(r.All, x)
	}
}

// Unknown reports a name that is not known, with the nearest that is.
func (r *Reader) Unknown(key *yaml.Node, what string, known []string) {
	if near := dataflow.Nearest(key.Value, known); near != "" {
		r.At(key, "there is no %s named %q: did you mean %q?", what, key.Value, near)
		return
	}
	r.At(key, "there is no %s named %q: use one of %s", what, key.Value, strings.Join(known, ", "))
}

// Result returns what was found as Faults; nil if nothing was.
func (r *Reader) Result() error {
	if len(r.All) == 0 {
		return nil
	}
	slices.SortStableFunc(r.All, func(a, b Fault) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	return r.All
}

// Pairs yields the keys and values of a mapping.
func Pairs(n *yaml.Node) func(yield func(key, value *yaml.Node) bool) {
	return func(yield func(key, value *yaml.Node) bool) {
		if n == nil || n.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(n.Content); i += 2 {
			v := n.Content[i+1]
			if v.Kind == yaml.AliasNode {
				v = v.Alias
			}
			if !yield(n.Content[i], v) {
				return
			}
		}
	}
}
