package manual

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	maxLineLength = 120 // characters in a line of prose
	maxCellWords  = 30
)

// Prose lines and table cells are short, and every code block names its language.
func TestLayout(t *testing.T) {
	for _, p := range readTree(t).pages {
		report(t, layoutFaults(p))
	}
}

func layoutFaults(p *page) (faults []string) {
	for _, l := range p.prose {
		if !strings.HasPrefix(strings.TrimSpace(l.text), "|") {
			if n := utf8.RuneCountInString(l.text); n > maxLineLength {
				faults = append(faults, p.at(l.number)+fmt.Sprintf("the line has %d characters; the limit is %d", n, maxLineLength))
			}
			continue
		}
		for cell := range strings.SplitSeq(strings.ReplaceAll(l.text, `\|`, "/"), "|") {
			if n := len(strings.Fields(cell)); n > maxCellWords {
				faults = append(faults, p.at(l.number)+fmt.Sprintf("a table cell has %d words; the limit is %d", n, maxCellWords))
			}
		}
	}
	for _, b := range p.blocks {
		switch {
		case !b.closed:
			faults = append(faults, p.at(b.line)+"the code block is not closed")
		case b.language == "" && !p.isRecord():
			faults = append(faults, p.at(b.line)+"the code block names no language")
		}
	}
	return faults
}

func TestLayoutFindsMistakes(t *testing.T) {
	words := func(n int) string { return strings.Repeat("word ", n) }
	expectFaults(t, layoutFaults(sample(strings.Join([]string{
		strings.Repeat("ä", maxLineLength),
		strings.Repeat("a", maxLineLength+1),
		"| " + words(maxCellWords) + "| " + words(maxCellWords) + "|",
		"| " + words(20) + `\| ` + words(20) + "|",
		"~~~text", words(100), "~~~",
		"~~~", "~~~",
		"~~~sh",
	}, "\n"))), ":2: the line has 121", ":4: a table cell has 41", ":8: the code block names no", ":10: the code block is not closed")
}
