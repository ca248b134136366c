package sheet

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"strconv"

	"github.com/xuri/excelize/v2"
)

// A cell is what the XML of a sheet says about one cell.
type cell struct {
	row, column int    // from 1
	kind        string // the attribute t
	style       int
	value       []byte // valid until the next cell is read
}

// A cellReader streams the cells of a sheet. Excelize streams their text, but to tell the type or style of a cell it
// loads the whole sheet and fills all gaps between its cells.
type cellReader struct {
	cell
	xml          *tokens
	rowStyle     int
	columnStyles [excelize.MaxColumns + 1]int
	columnRanges int
}

func newCellReader(sheet io.Reader) *cellReader { return &cellReader{xml: newTokens(sheet)} }

// next moves to the next cell, or returns io.EOF. It refuses rows and cells that are out of order.
func (r *cellReader) next() error {
	for {
		e, err := r.xml.next()
		if err != nil {
			return err
		}
		switch e.Name.Local {
		case "col":
			err = r.readColumns(e)
		case "row":
			if r.xml.depth == rowDepth {
				err = r.readRow(e)
			}
		case "c":
			return r.readCell(e)
		}
		if err != nil {
			return err
		}
	}
}

// rowDepth is that of worksheet/sheetData/row. The anchors of form controls have elements named row too.
const rowDepth = 3

// integer returns a numeric attribute, or 0 if there is none.
func integer(e xml.StartElement, name string) (int, error) {
	text := attribute(e, name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("the attribute %s of a %s element is %.40q, which is no valid number", name, e.Name.Local, text)
	}
	return int(n), nil
}

func (r *cellReader) readColumns(e xml.StartElement) error {
	first, err1 := integer(e, "min")
	last, err2 := integer(e, "max")
	style, err3 := integer(e, "style")
	if err := cmp.Or(err1, err2, err3); err != nil || style == 0 {
		return err
	}
	r.columnRanges++
	if r.columnRanges > excelize.MaxColumns {
		return tooLarge("a sheet formats more than %d ranges of columns", excelize.MaxColumns)
	}
	for column := first; column <= min(last, excelize.MaxColumns); column++ {
		r.columnStyles[column] = cmp.Or(r.columnStyles[column], style)
	}
	return nil
}

func (r *cellReader) readRow(e xml.StartElement) error {
	row, err1 := integer(e, "r")
	style, err2 := integer(e, "s")
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	row = cmp.Or(row, r.row+1)
	switch {
	case row > excelize.TotalRows:
		return tooLarge("a sheet has more than %d rows", excelize.TotalRows)
	case row < r.row:
		return fmt.Errorf("row %d comes after row %d", row, r.row)
	case row > r.row:
		r.column = 0
	}
	r.row, r.rowStyle = row, style
	return nil
}

func (r *cellReader) readCell(e xml.StartElement) error {
	style, err := integer(e, "s")
	column := r.column + 1
	if name := attribute(e, "r"); name != "" && err == nil {
		column, _, err = excelize.CellNameToCoordinates(name)
	}
	switch {
	case err != nil:
		return err
	case column > excelize.MaxColumns:
		return tooLarge("row %d has more than %d cells", r.row, excelize.MaxColumns)
	case column <= r.column || r.row == 0:
		return fmt.Errorf("the cells of row %d are out of order", r.row)
	}
	r.column, r.kind, r.style = column, attribute(e, "t"), cmp.Or(style, r.rowStyle, r.columnStyles[column])
	r.value, err = r.xml.text(r.value[:0])
	return err
}

// seek moves on to a cell that the sheet is known to have.
func (r *cellReader) seek(row, column int) error {
	for r.row < row || r.row == row && r.column < column {
		err := r.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}
	if r.row != row || r.column != column {
		return fmt.Errorf("the cells of row %d are out of order", row)
	}
	return nil
}
