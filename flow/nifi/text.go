package nifi

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow/nifi/el"
	"github.com/weirstream/weir/internal/regex"
)

// Scopes are the parts of a text that ReplaceText can change: the text as a whole, or each of some lines.
var Scopes = []string{"Entire text", "All", "First-Line", "Last-Line", "Except-First-Line", "Except-Last-Line"}

var (
	linePattern    = regexp.MustCompile(`[^\r\n]*(?:\r\n?|\n)|[^\r\n]+`)
	groupReference = regexp.MustCompile(`\$\d`)
	laterReference = regexp.MustCompile(`[^\\]\$\d+`)
	otherDollar    = regexp.MustCompile(`\$\D`)
	quoteSpecials  = strings.NewReplacer(`\`, `\\`, `$`, `\$`)
)

// edit changes the parts of a text that a scope names. A line includes its line break.
func edit(text, scope string, change func(string) (string, error)) (column.Scalar, error) {
	lines, choice := []string{text}, slices.Index(Scopes, scope)
	if choice < 0 {
		return column.Scalar{}, fmt.Errorf("%q is not a scope: want one of %q", scope, Scopes)
	}
	if choice > 0 {
		lines = linePattern.FindAllString(text, -1)
	}
	var out strings.Builder
	for i, line := range lines {
		var err error
		if first, last := i == 0, i == len(lines)-1; []bool{true, true, first, last, !first, !last}[choice] {
			line, err = change(line)
		}
		if out.Len() > len(text)+el.MaxText {
			err = el.ErrLongText
		}
		if err != nil {
			return column.Scalar{}, err
		}
		out.WriteString(line)
	}
	return column.TextOf(out.String()), nil
}

// replaceLines does the work of ReplaceText for the strategies without a regular expression.
func replaceLines(c call) (column.Scalar, error) {
	strategy, first, second := c.args[2], c.args[3], c.args[4]
	return edit(c.args[0], c.args[1], func(line string) (string, error) {
		end := len(strings.TrimRight(line, "\r\n"))
		switch strategy {
		case "Always Replace":
			return first + second + line[end:], nil
		case "Surround":
			return first + line[:end] + second + line[end:], nil
		case "Literal Replace":
			return el.Replace(line, first, second)
		}
		return "", fmt.Errorf("%q is not a strategy: want Always Replace, Surround or Literal Replace", strategy)
	})
}

// replaceMatches does the work of ReplaceText for Regex Replace.
func replaceMatches(c call) (column.Scalar, error) {
	search, err := regex.CompileJava(c.args[2])
	if err != nil {
		return column.Scalar{}, err
	}
	added := 0
	return edit(c.args[0], c.args[1], func(text string) (string, error) {
		return search.Replace(text, -1, func(bounds []int) (string, error) {
			for g := range len(bounds) / 2 {
				if name := "$" + strconv.Itoa(g); bounds[2*g] < 0 {
					delete(c.pairs, name)
				} else {
					c.pairs[name] = text[bounds[2*g]:bounds[2*g+1]]
				}
			}
			replacement, err := c.expand(c.args[3], func(value string) string { return groupReference.ReplaceAllString(value, `\$0`) })
			if added += len(replacement); added > el.MaxText {
				err = el.ErrLongText
			}
			return javaReplacement(replacement, len(search.Groups())), err
		})
	})
}

// javaReplacement applies NiFi's rules for dollar signs. A reference to a group that does not exist is plain text, and
// so is the whole replacement if it has a dollar sign without a digit.
func javaReplacement(text string, groups int) string {
	text = laterReference.ReplaceAllStringFunc(text, func(reference string) string {
		if at := strings.LastIndexByte(reference, '$'); groups > 0 && int(reference[at+1]-'0') > groups {
			return reference[:at] + `\` + reference[at:]
		}
		return reference
	})
	if otherDollar.MatchString(text) {
		return quoteSpecials.Replace(text)
	}
	return text
}

// An extraction collects the attributes that ExtractText sets.
type extraction struct {
	text  string
	has   map[string]bool
	limit int
	found map[string]string
}

func extract(c call) (column.Scalar, error) {
	has, err := options(c.args[1], "zero", "named", "repeating")
	if err != nil {
		return column.Scalar{}, err
	}
	limit, err := strconv.Atoi(c.args[2])
	if err != nil {
		return column.Scalar{}, fmt.Errorf("the length %q is not an integer", c.args[2])
	}
	e, count := extraction{c.args[0], has, limit, map[string]string{}}, 1
	if has["repeating"] {
		count = -1
	}
	for _, name := range slices.Sorted(maps.Keys(c.pairs)) {
		search, err := regex.CompileJava(c.pairs[name])
		if err != nil {
			return column.Scalar{}, err
		}
		all, err := search.Matches(e.text, count)
		if err != nil {
			return column.Scalar{}, err
		}
		for i, bounds := range all {
			e.add(name, search.Groups(), i, bounds)
		}
	}
	return objectOf(e.found), nil
}

// add sets the attributes of one match. An empty group sets none.
func (e extraction) add(name string, groups []string, match int, bounds []int) {
	set := func(attribute string, g int) {
		if bounds[2*g] < bounds[2*g+1] {
			e.found[attribute] = el.Slice(e.text[bounds[2*g]:bounds[2*g+1]], 0, e.limit)
		}
	}
	named := e.has["named"] && !slices.Contains(groups, "")
	switch {
	case !e.has["zero"]:
	case named && match == 0:
		e.found[name] = e.text[bounds[0]:bounds[1]]
	case !named && match*len(groups) == 0:
		set(name+".0", 0)
	}
	for i, group := range groups {
		switch {
		case !named:
			group = strconv.Itoa(match*len(groups) + i + 1)
		case match > 0:
			group += "." + strconv.Itoa(match)
		}
		if set(name+"."+group, i+1); group == "1" {
			set(name, 1)
		}
	}
}
