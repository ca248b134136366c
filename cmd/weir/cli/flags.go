package cli

import (
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/duration"
)

// A Format is how a command answers: its flag refuses anything else before the
// command does anything.
type Format string // "table" or "json"

// AddFormat gives cmd the flag -o.
func AddFormat(cmd *cobra.Command, f *Format) {
	*f = "table"
	cmd.Flags().VarP(f, "output", "o", "output format: table or json")
}

// AddPageFormat is AddFormat for a command that can also print a page.
func AddPageFormat(cmd *cobra.Command, f *Format) {
	AddFormatWith(cmd, f, "html", "a page with charts")
}

// AddFormatWith is AddFormat for a command that has a third format. what says what that prints.
func AddFormatWith(cmd *cobra.Command, f *Format, third, what string) {
	*f = "table"
	cmd.Flags().VarP(widerFormat{f, third}, "output", "o", "output format: table, json, or "+third+" for "+what)
}

type widerFormat struct {
	*Format
	third string
}

func (f widerFormat) Set(text string) error {
	if text == f.third {
		*f.Format = Format(text)
		return nil
	}
	if f.Format.Set(text) != nil {
		return errors.New("want table, json or " + f.third)
	}
	return nil
}

// Set takes a flag's text.
func (f *Format) Set(text string) error {
	if text != "table" && text != "json" {
		return errors.New("want table or json")
	}
	*f = Format(text)
	return nil
}

func (f *Format) String() string { return string(*f) }

// Type names the value in the help.
func (f *Format) Type() string { return "format" }

// Print writes v as JSON where that was asked for, else what text says, its cells
// aligned by tabs.
func (f Format) Print(out io.Writer, v any, text func(io.Writer)) error {
	if f == "json" {
		return PrintJSON(out, v)
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	text(w)
	return w.Flush()
}

// A Count is a number such as 100000, 100k or 10M as a flag's value, at least 1.
type Count int64

var countUnits = map[string]int64{"k": 1e3, "m": 1e6, "b": 1e9}

// Set takes a flag's text.
func (c *Count) Set(text string) error {
	digits, unit := strings.ToLower(text), int64(1)
	for suffix, u := range countUnits {
		if rest, ok := strings.CutSuffix(digits, suffix); ok {
			digits, unit = rest, u
			break
		}
	}
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || n < 1 || n > (1<<62)/unit {
		return errors.New("want a number such as 100000, 100k or 10M")
	}
	*c = Count(n * unit)
	return nil
}

func (c *Count) String() string {
	for _, suffix := range []string{"b", "m", "k"} {
		if u := countUnits[suffix]; *c != 0 && int64(*c)%u == 0 {
			return strconv.FormatInt(int64(*c)/u, 10) + strings.Replace(strings.ToUpper(suffix), "K", "k", 1)
		}
	}
	return strconv.FormatInt(int64(*c), 10)
}

// Type names the value in the help.
func (c *Count) Type() string { return "number" }

// A Span is a time such as 12h or 90d as a flag's value.
type Span time.Duration

// Set takes a flag's text.
func (s *Span) Set(text string) error {
	d, err := duration.Parse(text)
	if err != nil || d <= 0 {
		return errors.New("want a time such as 12h or 90d")
	}
	*s = Span(d)
	return nil
}

func (s *Span) String() string {
	if *s == 0 {
		return ""
	}
	return time.Duration(*s).String()
}

// Type names the value in the help.
func (s *Span) Type() string { return "time" }

// PrintJSON writes v on lines of its own.
func PrintJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}
