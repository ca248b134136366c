package scan

import (
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// driverReadsCSV reports whether the driver makes the rows of a SQL table in CSV. Only it knows the form of each file.
func (s *Scan) driverReadsCSV() bool {
	return s.Format != nil && s.Format.Name == record.CSV && s.Input.Source.Columnar
}

// decoding returns what a driver that decodes text needs to know.
func (s *Scan) decoding() spec.Decoding {
	d := spec.Decoding{Fields: s.Input.Fields, Zone: s.Zone}
	if !s.driverReadsCSV() {
		d.JSON = s.Input.Encoding == spec.JSONObjects && (s.Format == nil || s.Format.Name != record.Raw)
		d.Objects = d.JSON && !jsoncodec.TakesAnyValue(s.Schema)
		return d
	}
	d.CSV, d.Fields = s.Format, nil
	for _, f := range s.Format.Fields {
		switch at, t := s.Schema.Index(f.Name), s.Time; {
		case at >= 0:
			d.Fields = append(d.Fields, s.Schema.Fields[at])
		case t == nil:
		case f.Name == t.Field || t.Reads != nil && t.Reads.Index(f.Name) >= 0:
			d.Fields = append(d.Fields, f)
		case t.Missing != nil && s.Undecodable != nil: // the dead letter of a row without a time needs every cell
			d.Fields = append(d.Fields, column.Col(f.Name, column.Of(column.KindString)))
		}
	}
	return d
}
