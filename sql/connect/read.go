package connect

import (
	"errors"

	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// sources is what a session keeps for its readers and writers.
type sources struct{}

// read is spark.read.load.
func (r *request) read(m *wire.DataSource) (*frames.Source, error) { return nil, errors.ErrUnsupported }

// readTable is spark.read.table.
func (r *request) readTable(m *wire.NamedTable) (*frames.Source, error) {
	return nil, errors.ErrUnsupported
}

// parse is spark.read.json or csv of a DataFrame of strings.
func (r *request) parse(m *wire.Parse) (*frames.Source, error) { return nil, errors.ErrUnsupported }

// inputFiles is DataFrame.inputFiles.
func (r *request) inputFiles(f *frames.Frame) ([]string, error) { return nil, errors.ErrUnsupported }
