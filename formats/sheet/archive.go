package sheet

import (
	"archive/zip"
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"
)

// Parts that have the same name in every workbook, in lower case.
const (
	rootRelationsPart = "_rels/.rels"
	stylesPart        = "xl/styles.xml"
	stringsPart       = "xl/sharedstrings.xml"
)

// An archive checks the parts of a workbook against the limits. Excelize gets only parts that have passed.
type archive struct {
	parts     map[string]*zip.File // by name in lower case
	checked   []*zip.File          // those that every sheet needs
	sheets    []sheetPart
	lengths   []int32 // of the shared strings
	xml, text allowance
}

type sheetPart struct {
	name string
	file *zip.File
}

func openArchive(in io.Reader) (*archive, error) {
	b, err := io.ReadAll(io.LimitReader(in, maxFileBytes+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxFileBytes {
		return nil, tooLarge("the file has more than %d MiB", maxFileBytes>>20)
	}
	z, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return nil, err
	}
	a := &archive{parts: map[string]*zip.File{}, xml: allowanceFor("it unpacks", len(b)), text: allowanceFor("its cells expand", len(b))}
	for _, f := range z.File {
		a.parts[partName(f.Name)] = f
	}
	if err := a.findSheets(); err != nil {
		return nil, err
	}
	if err := a.whole(stylesPart, func(xml.StartElement) {}); err != nil {
		return nil, err
	}
	return a, a.measureStrings()
}

func partName(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "/")) }

// target returns the part that a relationship leads to from a folder.
func target(folder string, relationship xml.StartElement) string {
	name := partName(attribute(relationship, "Target"))
	if !path.IsAbs(name) {
		name = path.Join(folder, name)
	}
	return strings.TrimPrefix(path.Clean(name), "/")
}

func (a *archive) findSheets() error {
	book, books := "", 0
	err := a.whole(rootRelationsPart, func(e xml.StartElement) {
		if strings.HasSuffix(attribute(e, "Type"), "/officeDocument") {
			book, books = target(".", e), books+1
		}
	})
	if err != nil {
		return err
	}
	if books != 1 {
		return errors.New("it does not name one main document")
	}
	files := map[string]*zip.File{}
	err = a.whole(path.Join(path.Dir(book), "_rels", path.Base(book)+".rels"), func(e xml.StartElement) {
		files[attribute(e, "Id")] = a.parts[target(path.Dir(book), e)]
	})
	if err != nil {
		return err
	}
	err = a.whole(book, func(e xml.StartElement) {
		if e.Name.Local == "sheet" {
			a.sheets = append(a.sheets, sheetPart{attribute(e, "name"), files[attribute(e, "id")]})
		}
	})
	if err == nil && len(a.sheets) == 0 {
		return errors.New("it has no sheets")
	}
	return err
}

// open unpacks a part. Package zip fails if the part is longer than it claims.
func (a *archive) open(f *zip.File) (io.ReadCloser, error) {
	if err := a.xml.spend(f.UncompressedSize64); err != nil {
		return nil, err
	}
	return f.Open()
}

// scan calls visit for the elements of a part that every sheet needs, if the workbook has that part.
func (a *archive) scan(name string, visit func(*tokens, xml.StartElement) error) error {
	f := a.parts[name]
	if f == nil {
		return nil
	}
	r, err := a.open(f)
	if err != nil {
		return err
	}
	defer r.Close()
	a.checked = append(a.checked, f)
	for t := newTokens(r); ; {
		e, err := t.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = visit(t, e)
		}
		if err != nil {
			return err
		}
	}
}

// whole is scan for a part that excelize decodes into memory.
func (a *archive) whole(name string, visit func(xml.StartElement)) error {
	if f := a.parts[name]; f != nil && f.UncompressedSize64 > maxWholeBytes {
		return tooLarge("its part %s has more than %d MiB", f.Name, maxWholeBytes>>20)
	}
	elements := 0
	return a.scan(name, func(_ *tokens, e xml.StartElement) error {
		elements++
		if elements > maxWholeElements {
			return tooLarge("its part %s has more than %d elements", name, maxWholeElements)
		}
		visit(e)
		return nil
	})
}

func (a *archive) measureStrings() error {
	var text []byte
	return a.scan(stringsPart, func(t *tokens, e xml.StartElement) (err error) {
		if e.Name.Local != "si" {
			return nil
		}
		if len(a.lengths) == maxSharedStrings {
			return tooLarge("it has more than %d shared strings", maxSharedStrings)
		}
		text, err = t.text(text[:0])
		a.lengths = append(a.lengths, int32(len(text)))
		return err
	})
}

// length returns how much text a cell has.
func (a *archive) length(c *cell) (int, error) {
	if c.kind != "s" || len(c.value) == 0 {
		return len(c.value), nil
	}
	i, err := strconv.Atoi(string(bytes.TrimSpace(c.value)))
	if err != nil || i < 0 || i >= len(a.lengths) {
		return 0, fmt.Errorf("a cell of row %d refers to a shared string that the workbook does not have", c.row)
	}
	return int(a.lengths[i]), nil
}

// eachValue calls visit for the cells of a sheet that are not empty, as long as it returns true.
func (a *archive) eachValue(s sheetPart, visit func(c *cell, length int) bool) error {
	if s.file == nil {
		return fmt.Errorf("sheet %q is missing from the file", s.name)
	}
	in, err := a.open(s.file)
	if err != nil {
		return err
	}
	defer in.Close()
	for r := newCellReader(in); ; {
		length, err := 0, r.next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			length, err = a.length(&r.cell)
		}
		if err != nil {
			return fmt.Errorf("sheet %q: %w", s.name, err)
		}
		if length > 0 && !visit(&r.cell, length) {
			return nil
		}
	}
}

// choose returns the sheet of a name, or for "" the only one with cells.
func (a *archive) choose(name string) (sheetPart, error) {
	var all, full []string
	chosen, unspent := a.sheets[0], a.xml
	defer func() { a.xml = unspent }() // the chosen sheet is not counted twice
	for _, s := range a.sheets {
		if s.name == name {
			return s, nil
		}
		all = append(all, s.name)
		if name != "" || s.file == nil {
			continue
		}
		err := a.eachValue(s, func(*cell, int) bool {
			chosen, full = s, append(full, s.name)
			return false
		})
		if err != nil {
			return s, err
		}
	}
	switch {
	case name != "":
		return chosen, fmt.Errorf("the workbook has no sheet %q: there are %s", name, strings.Join(all, ", "))
	case len(full) > 1:
		return chosen, fmt.Errorf("the workbook has several sheets: say which of %s", strings.Join(full, ", "))
	}
	return chosen, nil
}

// checkSheet reads a whole sheet, so that a damaged or oversized one is refused before its first row is used.
func (a *archive) checkSheet(s sheetPart) error {
	var row, column, rowBytes int
	var over error
	err := a.eachValue(s, func(c *cell, length int) bool {
		if c.row != row {
			row, column, rowBytes = c.row, 0, 0
		}
		length += c.column - column // the separators
		column, rowBytes = c.column, rowBytes+length
		over = a.text.spend(uint64(length))
		if rowBytes > maxRowBytes {
			over = tooLarge("row %d has more than %d MiB", row, maxRowBytes>>20)
		}
		return over == nil
	})
	if err != nil || over != nil {
		return errors.Join(err, over)
	}
	if !strings.HasPrefix(partName(s.file.Name), "xl/worksheets/sheet") && s.file.UncompressedSize64 > maxFileBytes { // excelize would keep it in memory
		return tooLarge("its part %s has more than %d MiB", s.file.Name, maxFileBytes>>20)
	}
	return nil
}

// load opens a workbook of the checked parts and one sheet. Pictures, pivot caches and other sheets stay packed.
func (a *archive) load(s sheetPart) (*excelize.File, error) {
	var trimmed bytes.Buffer
	z := zip.NewWriter(&trimmed)
	for _, f := range append(a.checked, s.file) {
		if err := z.Copy(f); err != nil {
			return nil, err
		}
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return excelize.OpenReader(&trimmed, excelize.Options{RawCellValue: true})
}
