package flow

import (
	"context"
	"os"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream/spi"
)

var rowType = reflect.TypeFor[Row]()

// plain drops the names of packages, which mean nothing to the reader.
func plain(err error) string {
	return strings.NewReplacer("deltalake: ", "", "there is no "+record.Rest+".", "there is no ").Replace(err.Error())
}

// console prints rows as JSON when they come. It is for looking: rows come again after a
// failure.
type console struct{}

// Check implements spi.SinkDriver, as do the others.
func (console) Check(dataflow.Connector, map[string]string) error { return nil }

func (console) OpenWriter(_ context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	return &printer{codec: env.Value}, nil
}

func (console) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return printed{}, nil }

type printer struct{ codec spi.Codec }

func (*printer) Start(context.Context) error { return nil }

func (p *printer) Write(b spi.Batch, from int) (n int, err error) {
	var text []byte
	for i := from; i < b.Len(); i++ {
		row := unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())
		line, err := p.codec.Append(text, row)
		if err != nil { // JSON cannot hold the row, but people can still read it
			line = append(text, (*Row)(row).String()...)
		}
		text = append(line, '\n')
	}
	_, err = os.Stdout.Write(text)
	return b.Len() - from, err
}

func (*printer) Prepare(_ dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	done(spi.Prepared{}, nil)
}
func (*printer) Finished(dataflow.Epoch) {}
func (*printer) Close() error            { return nil }

type printed struct{}

func (printed) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (printed) Check(context.Context, dataflow.Epoch) error { return nil }
func (printed) Close() error                                { return nil }
