package cell

import "bytes"

// A Style says how a column spells what can be spelt in several ways.
type Style struct {
	Numbers Numbers
	Dates   Dates
}

// An Evidence gathers what the cells of one column tell of their style. The zero
// value has seen none.
type Evidence struct {
	point, comma           bool // numbers that make sense with a decimal point only, a comma only
	pointProof, commaProof bool // of these, ones with both signs, as in 1,234.5 and 1.234,5
	day, month             bool // dates that have the day first, the month first

	either string // a number that has a point and makes sense in both ways
}

// Number notes a cell that may be a number.
func (e *Evidence) Number(text []byte) {
	if bytes.IndexByte(text, '.') < 0 && bytes.IndexByte(text, ',') < 0 {
		return
	}
	p, ok := splitNumber(Trim(text))
	if !ok {
		return
	}
	both := bytes.IndexByte(text, '.') >= 0 && bytes.IndexByte(text, ',') >= 0
	switch point, comma := p.readable('.'), p.readable(','); {
	case point && !comma:
		e.point, e.pointProof = true, e.pointProof || both
	case comma && !point:
		e.comma, e.commaProof = true, e.commaProof || both
	case point && e.either == "" && bytes.IndexByte(text, '.') >= 0:
		e.either = string(text)
	}
}

// Date notes a cell that may be a date.
func (e *Evidence) Date(text []byte) {
	c := cursor{b: Trim(text)}
	first, n := c.digits(2)
	if n == 0 || len(c.b) == 0 || c.b[0] != '/' && c.b[0] != '-' {
		return
	}
	mark := c.b[0]
	c.b = c.b[1:]
	second, n := c.digits(2)
	if n == 0 || !c.next(mark) {
		return
	}
	if _, n = c.digits(4); n != 4 {
		return
	}
	e.day = e.day || first > 12 && second <= 12
	e.month = e.month || second > 12 && first <= 12
}

// Ambiguous returns a number such as 1.234 whose meaning no other cell of the column shows, or "".
func (e *Evidence) Ambiguous() string {
	if e.point || e.comma {
		return ""
	}
	return e.either
}

// PointByDefault returns how the column spells its numbers where 1.234 has a decimal point unless the column's own
// cells contradict that.
func (e *Evidence) PointByDefault() Numbers {
	switch {
	case e.point && e.comma:
	case e.point:
		return Point
	case e.commaProof:
		return Comma
	case e.comma:
		return Unclear
	}
	return Plain
}

// Styles returns the style of each column of a file. local says that the file is one
// that spreadsheets save where numbers have decimal commas.
//
// A column is read by its own cells. Where these tell nothing, another column counts
// only if it has numbers with both signs.
func Styles(columns []Evidence, local bool) []Style {
	var all Evidence
	for _, e := range columns {
		all.comma = all.comma || e.comma
		all.pointProof = all.pointProof || e.pointProof
		all.commaProof = all.commaProof || e.commaProof
	}
	out := make([]Style, len(columns))
	for i, e := range columns {
		s := &out[i]
		switch {
		case e.point && e.comma:
			s.Numbers = Unclear
		case e.point, !e.comma && all.pointProof && !all.commaProof:
			s.Numbers = Point
		case e.comma, all.commaProof && !all.pointProof:
			s.Numbers = Comma
		case local, all.comma:
			s.Numbers = Unclear
		}
		switch {
		case e.day && !e.month:
			s.Dates = DayFirst
		case e.month && !e.day:
			s.Dates = MonthFirst
		}
	}
	return out
}
