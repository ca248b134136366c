package review

import (
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
)

// Markdown is the value of -o for a plan in a pull request.
const Markdown = "markdown"

// A Page takes the parts of a plan. Names, queries and rows come from users, so none of their text becomes markup or
// a command to the terminal.
type Page struct {
	W        io.Writer
	Markdown bool

	indent string // of the text below the last heading
}

// heading begins the page (level 0), a step (1) or a dataset (2).
func (p *Page) heading(level int, format string, args ...any) {
	text := printable(fmt.Sprintf(format, args...))
	if p.Markdown {
		fmt.Fprintf(p.W, "\n##%s %s\n\n", strings.Repeat("#", level), inline(strings.TrimSuffix(text, ":")))
		return
	}
	fmt.Fprintf(p.W, "%s%s\n", strings.Repeat("    ", max(level-1, 0)), text)
	p.indent = strings.Repeat("    ", level)
}

// section begins a part after the steps.
func (p *Page) section(title string) {
	if !p.Markdown {
		fmt.Fprintln(p.W)
	}
	p.heading(0, "%s:", title)
}

// notes writes each text that is not empty, after a label that may be.
func (p *Page) notes(label string, texts ...string) {
	if label != "" && p.Markdown {
		label = "**" + label + ":** "
	} else if label != "" {
		label += ": "
	}
	for _, text := range texts {
		if text != "" && p.Markdown {
			fmt.Fprintf(p.W, "- %s%s\n", label, inline(text))
		} else if text != "" {
			p.block("", label+text)
		}
	}
}

// block writes lines as they are.
func (p *Page) block(language, text string) {
	if p.Markdown && text != "" {
		fence := fenceFor(text, "```")
		fmt.Fprintf(p.W, "\n%s%s\n", fence, language)
		defer fmt.Fprintf(p.W, "%s\n\n", fence)
	}
	for line := range strings.Lines(text) {
		fmt.Fprintf(p.W, "%s%s\n", p.indent, printable(strings.ReplaceAll(strings.TrimRight(line, "\r\n"), "\t", "  ")))
	}
}

// table writes rows, of which the first has the titles.
func (p *Page) table(rows [][]string) {
	if p.Markdown {
		fmt.Fprintln(p.W)
		defer fmt.Fprintln(p.W)
	}
	aligned := tabwriter.NewWriter(p.W, 0, 0, 2, ' ', 0)
	defer aligned.Flush()
	for n, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = printable(cell)
			if p.Markdown {
				cells[i] = strings.ReplaceAll(inline(strings.ReplaceAll(cells[i], `\|`, `\\|`)), "|", `\|`)
			}
		}
		if !p.Markdown {
			fmt.Fprintf(aligned, "%s%s\n", p.indent, strings.Join(cells, "\t"))
			continue
		}
		fmt.Fprintf(p.W, "| %s |\n", strings.Join(cells, " | "))
		if n == 0 {
			fmt.Fprintf(p.W, "|%s\n", strings.Repeat("---|", len(row)))
		}
	}
}

// printable writes control characters as escapes.
func printable(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsGraphic(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

var (
	punctuated = regexp.MustCompile(`^(\(?)([^()]+?)(\)?[,.:;]?)$`)
	plainWord  = regexp.MustCompile(`^(["']?[\pL\d]+([-'][\pL]+)*["']?|-?\d+([.,]\d+)*|→)$`)
)

// inline returns a text as Markdown. Every word that is not plain becomes code: a backslash would not keep a code host
// from making a mention of @name, or a link of #12.
func inline(text string) string {
	words := strings.Fields(text)
	for i, word := range words {
		before, core, after := "", printable(word), ""
		if m := punctuated.FindStringSubmatch(core); m != nil {
			before, core, after = m[1], m[2], m[3]
		}
		if plainWord.MatchString(core) {
			continue
		}
		fence := fenceFor(core, "`")
		if fence != "`" {
			core = " " + core + " "
		}
		words[i] = before + fence + core + fence + after
	}
	return strings.Join(words, " ")
}

func fenceFor(text, fence string) string {
	for strings.Contains(text, fence) {
		fence += "`"
	}
	return fence
}
