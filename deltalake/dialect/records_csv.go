package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/regex"
)

// A csvSyntax is that of from_csv and to_csv. Unlike package textfile, they follow Spark's parser in what they make
// of stray quotes.
type csvSyntax struct {
	recordOptions
	separator, quote, escape string
	trimsLeft, trimsRight    bool // when it reads
	inFile                   bool // see FileReader
}

var (
	validSeparator   = regex.Lazy(`^(?:[^\\]|\\[trbf"'\\])+$`)
	separatorEscapes = strings.NewReplacer(`\t`, "\t", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\"`, `"`, `\'`, "'", `\\`, `\`)
)

func (o recordOptions) csv() csvSyntax {
	separator := separatorEscapes.Replace(cmp.Or(o["sep"], o["delimiter"], ","))
	return csvSyntax{
		recordOptions: o, separator: separator,
		quote: cmp.Or(o.or("quote", `"`), "\x00"), escape: cmp.Or(o.or("escape", `\`), "\x00"),
		trimsLeft: o.is("ignoreleadingwhitespace", "true"), trimsRight: o.is("ignoretrailingwhitespace", "true"),
	}
}

type csvField struct {
	text   string
	quoted bool
}

func isBlank(r rune) bool { return r <= ' ' }

// skipBlanks stops at a separator, which may be a blank itself.
func (s csvSyntax) skipBlanks(text string) string {
	for text != "" && text[0] <= ' ' && !strings.HasPrefix(text, s.separator) {
		text = text[1:]
	}
	return text
}

// split is small enough to be inlined, so that the fields of most lines stay on the stack.
func (s *csvSyntax) split(line string) []csvField {
	return s.appendFields(make([]csvField, 0, 32), line)
}

func (s *csvSyntax) appendFields(fields []csvField, line string) []csvField {
	for rest, more := line, true; more; {
		if s.trimsLeft {
			rest = s.skipBlanks(rest)
		}
		var f csvField
		rest, f.quoted = strings.CutPrefix(rest, s.quote)
		if f.quoted {
			f.text, rest = s.unquote(rest)
		}
		var plain string
		plain, rest, more = strings.Cut(rest, s.separator)
		if s.trimsRight {
			plain = strings.TrimRightFunc(plain, isBlank)
		}
		switch {
		case !f.quoted:
			f.text = plain
		case s.inFile && plain != "" && strings.Trim(plain, s.quote) == "":
			f.text += plain
		case s.skipBlanks(plain) != "": // The quote was a stray one, and the field stays as it is.
			f.text = s.quote + f.text + s.quote + plain
		case f.text == "":
			f.text = s.recordOptions["emptyvalue"]
		}
		fields = append(fields, f)
	}
	return fields
}

// unquote reads up to the closing quote.
func (s csvSyntax) unquote(text string) (content, rest string) {
	content, rest, _ = strings.Cut(text, s.quote)
	if !strings.Contains(content, s.escape) && !strings.HasPrefix(rest, s.escape) {
		return content, rest
	}
	var b []byte
	for ; text != ""; text = text[1:] {
		after, escaped := strings.CutPrefix(text, s.escape)
		if escaped && (strings.HasPrefix(after, s.quote) || strings.HasPrefix(after, s.escape)) {
			text = after
		} else if after, closed := strings.CutPrefix(text, s.quote); closed {
			return string(b), after
		}
		b = append(b, text[0])
	}
	return string(b), ""
}

func fromCSV(out *column.Vector, c cell, o recordOptions) error {
	return o.csv().appendRecord(out, c.text())
}

func (s csvSyntax) appendRecord(out *column.Vector, line string) error {
	fields, null := s.split(line), s.recordOptions["nullvalue"]
	if at := s.corruptField(out.Type); at >= 0 {
		fields = slices.Insert(fields, min(at, len(fields)), csvField{})
	}
	malformed := len(fields) != len(out.Children)
	for k, child := range out.Children {
		switch {
		case k >= len(fields) || fields[k] == (csvField{}) || fields[k].text == null:
			child.AppendNull()
		case child.Type.Kind == column.KindString:
			child.AppendString(fields[k].text)
		default:
			x, ok := s.parse(fields[k].text, child.Type)
			if !ok || s.inFile && !isFinite(x.Real) && isMisspelledNumber(fields[k].text) || !child.AppendScalar(x) {
				child.AppendNull()
				malformed = true
			}
		}
	}
	out.AppendElements()
	return s.finish(out, malformed, strings.TrimSuffix(line, "\n"))
}

// isMisspelledNumber reports whether a text that a cast reads as a double is none in a file, such as nan.
func isMisspelledNumber(field string) bool {
	if strings.IndexByte(field, 'n') < 0 && strings.IndexByte(field, 'N') < 0 {
		return false
	}
	word := strings.Trim(field, " +-")
	return word != "NaN" && word != "Infinity" && field != "Inf" && field != "-Inf"
}

func toCSV(out *column.Vector, c cell, o recordOptions) error {
	s, fields := o.csv(), make([]string, len(c.v.Children))
	for k := range fields {
		text, err := s.display(c.field(k))
		if err != nil {
			return err
		}
		if !o.is("ignoreleadingwhitespace", "false") {
			text = strings.TrimLeftFunc(text, isBlank)
		}
		if text == "" && !c.field(k).null() {
			text = o.or("emptyvalue", `""`)
			if text == `""` {
				fields[k] = text
				continue
			}
		}
		fields[k] = s.quoted(text, k == 0)
	}
	if len(fields) == 1 && fields[0] == "" {
		return putNull(out)
	}
	return putText(out, strings.Join(fields, s.separator))
}

// quoted encloses a field in quotes if it needs them.
func (s csvSyntax) quoted(text string, first bool) string {
	needed := s.is("quoteall", "true") || first && strings.HasPrefix(text, "#") || strings.ContainsAny(text, "\r\n") ||
		strings.Contains(text, s.separator) || strings.Contains(text, s.quote) && !s.is("escapequotes", "false")
	if !s.is("ignoretrailingwhitespace", "false") {
		text = strings.TrimRightFunc(text, isBlank)
	}
	if !needed {
		return text
	}
	if s.escape != s.quote {
		text = strings.ReplaceAll(text, s.escape, s.escape+s.escape)
	}
	return s.quote + strings.ReplaceAll(text, s.quote, s.escape+s.quote) + s.quote
}

// display writes a field. A nested one looks like its cast to a string, but has nullValue for a null.
func (s csvSyntax) display(c cell) (text string, err error) {
	add := func(before string, part cell) {
		shown, failure := s.display(part)
		if _, named := s.recordOptions["nullvalue"]; before != "" && (named || !part.null()) {
			before += " "
		}
		text, err = text+before+shown, cmp.Or(err, failure)
	}
	comma := func(k int) string { return ","[:min(k, 1)] }
	switch t := c.v.Type; {
	case c.null():
		return s.recordOptions["nullvalue"], nil
	case t.Primitive():
		return s.format(c)
	case t.Kind == column.KindList:
		for k, element := range c.elements() {
			add(comma(k), element)
		}
		return "[" + text + "]", err
	case t.Kind == column.KindMap:
		for k, key := range c.elements() {
			add(comma(k), key)
			add(" ->", cell{c.v.Children[1], key.i})
		}
	}
	for k := range c.v.Type.Fields {
		add(comma(k), c.field(k))
	}
	return "{" + text + "}", err
}
