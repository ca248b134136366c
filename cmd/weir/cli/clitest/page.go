package clitest

import (
	"os"
	"strings"
	"testing"
)

// lineLength is the manual's limit for a line of prose.
const lineLength = 120

// A Page builds a Markdown page within the manual's limit on line length.
type Page struct {
	text   strings.Builder
	inList bool
}

// Block adds lines as they are, such as a heading or a code block.
func (p *Page) Block(text string) {
	if p.text.Len() > 0 {
		p.text.WriteString("\n")
	}
	p.text.WriteString(text + "\n")
	p.inList = false
}

// Code adds a code block.
func (p *Page) Code(language, text string) { p.Block("```" + language + "\n" + text + "\n```") }

// Prose adds paragraphs, which blank lines separate, and wraps them.
func (p *Page) Prose(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		p.Block(wrap("", "", paragraph))
	}
}

// Item adds an item to the list at the end of the page, or begins a list.
func (p *Page) Item(text string) {
	if !p.inList {
		p.text.WriteString("\n")
	}
	p.text.WriteString(wrap("- ", "  ", text) + "\n")
	p.inList = true
}

func (p *Page) String() string { return p.text.String() }

// wrap fills lines with words. It keeps code spans and links on one line, and lets no line begin with what Markdown
// would take for a list marker.
func wrap(first, indent, text string) string {
	var words []string
	open := false
	for _, word := range strings.Fields(text) {
		if len(words) > 0 && (open || strings.Trim(word, "-+0123456789.)") == "") {
			words[len(words)-1] += " " + word
		} else {
			words = append(words, word)
		}
		last := words[len(words)-1]
		open = strings.Count(last, "`")%2 == 1 || strings.Count(last, "[") > strings.Count(last, "]")
	}
	var lines []string
	line := first
	for i, word := range words {
		switch {
		case i == 0:
			line += word
		case len(line)+1+len(word) > lineLength:
			lines, line = append(lines, line), indent+word
		default:
			line += " " + word
		}
	}
	return strings.Join(append(lines, line), "\n")
}

// Golden fails unless the file at path holds want. With rewrite it writes the file instead. command is what
// rewrites the file.
func Golden(t testing.TB, path, want string, rewrite bool, command string) {
	t.Helper()
	if rewrite {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v: create it with: %s", err, command)
	}
	if string(got) == want {
		return
	}
	have, fresh := append(strings.Split(string(got), "\n"), "(the end)"), append(strings.Split(want, "\n"), "(the end)")
	i := 0
	for i < min(len(have), len(fresh))-1 && have[i] == fresh[i] {
		i++
	}
	t.Errorf("%s is stale: rewrite it with: %s\nline %d is:     %s\nand should be: %s", path, command, i+1, have[i], fresh[i])
}
