package manual

import (
	"fmt"
	"strings"
	"testing"
)

// The limits of the documentation, in words. To make room, remove what is said twice, or what the generated reference,
// an error message or a code comment says. Do not shorten sentences, and do not move users' text to the internals.
const (
	maxManualWords = 60_000  // written by hand for users: docs without internals and rfc
	maxDocsWords   = 165_000 // all of docs, including generated text
)

// The documentation stays within its limits. With -v, the test prints the counts.
func TestSize(t *testing.T) {
	size := measure(readTree(t).pages)
	t.Logf("the users' manual has %d written words, and all docs have %d words", size.manual, size.docs)
	report(t, size.faults(maxManualWords, maxDocsWords))
}

type size struct{ manual, docs int }

// measure counts words as wc -w does, so code blocks and the bars of tables count too.
func measure(pages []*page) (s size) {
	for _, p := range pages {
		if !strings.HasPrefix(p.path, "docs/") {
			continue
		}
		all, generated := countWords(p.text)
		s.docs += all
		if !strings.HasPrefix(p.path, "docs/internals/") && !strings.HasPrefix(p.path, "docs/rfc/") {
			s.manual += all - generated
		}
	}
	return s
}

// countWords returns the words of a page, and how many of them a program has written. A comment marks where generated
// text begins. It reaches to the end of the page, unless the comment's kind gives it an earlier end.
func countWords(text string) (all, generated int) {
	var inGenerated bool
	var end string // the start of the line that ends the generated text
	for l := range strings.Lines(text) {
		switch {
		case strings.HasPrefix(l, "<!-- Generated up to the next heading"):
			inGenerated, end = true, "#"
		case strings.HasPrefix(l, "<!-- make bench:"):
			inGenerated, end = true, "<!-- end -->"
		case strings.HasPrefix(l, "<!-- Generated"):
			inGenerated, end = true, ""
		case end != "" && strings.HasPrefix(l, end):
			inGenerated = false
		}
		n := len(strings.Fields(l))
		all += n
		if inGenerated {
			generated += n
		}
	}
	return all, generated
}

func (s size) faults(maxManual, maxDocs int) (faults []string) {
	if s.manual > maxManual {
		faults = append(faults, fmt.Sprintf("the users' manual has %d written words; the limit is %d", s.manual, maxManual))
	}
	if s.docs > maxDocs {
		faults = append(faults, fmt.Sprintf("all docs have %d words; the limit is %d", s.docs, maxDocs))
	}
	return faults
}

func TestSizeFindsGrowth(t *testing.T) {
	size := measure([]*page{
		parsePage("README.md", "not counted"),
		parsePage("docs/written.md", "one two\n```sh\nthree\n```"),
		parsePage("docs/whole.md", "one\n<!-- Generated -->\n# a"),
		parsePage("docs/section.md", "<!-- Generated up to the next heading -->\na\n# one"),
		parsePage("docs/figures.md", "<!-- make bench: a -->\nb\n<!-- end -->\none"),
		parsePage("docs/internals/a.md", "a"),
		parsePage("docs/rfc/a.md", "a"),
	})
	expectFaults(t, size.faults(12, 34))
	expectFaults(t, size.faults(11, 33), "has 12 written words", "have 34 words")
}
