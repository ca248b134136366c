// Package sheet reads the sheets of Excel workbooks as people see them, as CSV text: numbers with a
// point and without the noise of their storage, dates as 2026-01-31.
//
// Concurrency: calls share nothing. Durability: none.
package sheet

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xuri/excelize/v2"
)

// CSV returns the text of a sheet of the workbook that in holds; "" is the only one with cells.
func CSV(in io.Reader, name string) (io.Reader, func(), error) {
	a, err := openArchive(in)
	if errors.Is(err, ErrTooLarge) {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, unreadable(err)
	}
	s, err := a.choose(name)
	if err == nil {
		err = a.checkSheet(s)
	}
	if err != nil {
		return nil, nil, err
	}
	f, err := a.load(s)
	if err != nil {
		return nil, nil, unreadable(err)
	}
	r, w := io.Pipe()
	go func() { w.CloseWithError(errors.Join(write(w, f, s), f.Close())) }()
	return r, func() { r.Close() }, nil
}

func unreadable(err error) error {
	return fmt.Errorf("it is no workbook that can be read (if it is a ZIP archive, unpack it): %w", err)
}

func write(w io.Writer, f *excelize.File, sheet sheetPart) error {
	part, err := sheet.file.Open()
	if err != nil {
		return err
	}
	defer part.Close()
	at := newCellReader(part)
	props, err := f.GetWorkbookProps()
	if err != nil {
		return err
	}
	rows, err := f.Rows(sheet.name)
	if err != nil {
		return err
	}
	defer rows.Close()
	s := &styles{file: f, dates: map[int]bool{}, early: props.Date1904 != nil && *props.Date1904}
	out := csv.NewWriter(w)
	for row := 1; rows.Next(); row++ {
		cells, err := rows.Columns()
		if err != nil {
			return err
		}
		for i, text := range cells {
			if text == "" {
				continue
			}
			if err := at.seek(row, i+1); err != nil {
				return err
			}
			cells[i] = s.seen(&at.cell, text)
		}
		if err := out.Write(cells); err != nil {
			return err
		}
	}
	out.Flush()
	return errors.Join(out.Error(), rows.Error())
}

// styles know which cells hold dates, which are stored as numbers.
type styles struct {
	file  *excelize.File
	dates map[int]bool // by style
	early bool         // days count from 1904
}

// seen returns a cell as people see it.
func (s *styles) seen(c *cell, text string) string {
	switch c.kind {
	case "b":
		return strconv.FormatBool(text == "1" || strings.EqualFold(text, "true"))
	case "s", "inlineStr", "d", "e":
		return text
	}
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return text // what a formula made
	}
	style := min(c.style, maxWholeElements) // no workbook has that one
	date, ok := s.dates[style]
	if !ok {
		date = s.isDate(style)
		s.dates[style] = date
	}
	if !date {
		return number(x)
	}
	when, err := excelize.ExcelDateToTime(x, s.early)
	if err != nil {
		return number(x)
	}
	when = when.Round(time.Millisecond)
	switch {
	case x < 1:
		return when.Format("15:04:05.999")
	case when.Equal(when.Truncate(24 * time.Hour)):
		return when.Format("2006-01-02")
	}
	return when.Format("2006-01-02T15:04:05.999")
}

// number writes the 15 digits that a spreadsheet counts with: 1.1 is stored as 1.1000000000000001.
func number(x float64) string {
	if x == math.Trunc(x) && math.Abs(x) < 1e15 {
		return strconv.FormatFloat(x, 'f', 0, 64)
	}
	y, err := strconv.ParseFloat(strconv.FormatFloat(x, 'e', 14, 64), 64)
	if err != nil {
		y = x
	}
	return strconv.FormatFloat(y, 'f', -1, 64)
}

// quotedText are parts of a number's format that show as they are.
var quotedText = regexp.MustCompile(`"[^"]*"|\\.|\[[^\]]*\]`)

func (s *styles) isDate(style int) bool {
	st, err := s.file.GetStyle(style)
	if err != nil || st == nil {
		return false
	}
	if st.CustomNumFmt != nil {
		return strings.ContainsAny(strings.ToLower(quotedText.ReplaceAllString(*st.CustomNumFmt, "")), "ymdhs")
	}
	n := st.NumFmt
	return n >= 14 && n <= 22 || n >= 27 && n <= 36 || n >= 45 && n <= 47 || n >= 50 && n <= 58
}
