package duckscan

// void liveRows(void *info, void *input, void *output);
import "C"

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"runtime"
	"runtime/cgo"
	"sync"
	"unsafe"

	"github.com/duckdb/duckdb-go/v2/mapping"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/rowmask"
)

// liveFunction takes the number of a deletion vector and that of a row, and is false if the row is deleted.
const liveFunction = "weir: live"

// maxBitmapBytes bounds the bitmaps that a session keeps, at one bit for each row of a file.
const maxBitmapBytes = 128 << 20

var errMisuse = errors.New("this function serves only Weir's scans of tables")

// vectors numbers deletion vectors, and loads each when a scan reaches its file.
type vectors struct {
	context func() context.Context
	handle  *cgo.Handle // to itself, pinned for DuckDB
	pinner  runtime.Pinner

	mu      sync.Mutex
	numbers map[string]int32
	loaders []func(context.Context) (deltalake.RowBitmap, error)
	bitmaps map[int32]deltalake.RowBitmap
	bytes   int
}

// newVectors registers liveFunction. It uses DuckDB's C API, because the driver's functions box every value.
func newVectors(conn *sql.Conn, statement func() context.Context) (*vectors, error) {
	v := &vectors{context: statement}
	v.reset()
	v.handle = new(cgo.NewHandle(v))
	v.pinner.Pin(v.handle)
	f := mapping.CreateScalarFunction()
	defer mapping.DestroyScalarFunction(&f)
	declare := func(set func(mapping.ScalarFunction, mapping.LogicalType), kind mapping.Type) {
		t := mapping.CreateLogicalType(kind)
		set(f, t)
		mapping.DestroyLogicalType(&t)
	}
	declare(mapping.ScalarFunctionAddParameter, mapping.TypeInteger)
	declare(mapping.ScalarFunctionAddParameter, mapping.TypeBigInt)
	declare(mapping.ScalarFunctionSetReturnType, mapping.TypeBoolean)
	mapping.ScalarFunctionSetName(f, liveFunction)
	mapping.ScalarFunctionSetExtraInfo(f, unsafe.Pointer(v.handle), nil)
	mapping.ScalarFunctionSetFunction(f, C.liveRows)
	return v, conn.Raw(func(driver any) error {
		field := reflect.ValueOf(driver).Elem().FieldByName("conn") // which the driver does not export
		if !field.IsValid() || field.Type() != reflect.TypeFor[mapping.Connection]() {
			return errors.New("this version of duckdb-go is not supported: build with the one in Weir's go.mod")
		}
		if mapping.RegisterScalarFunction(*(*mapping.Connection)(field.Addr().UnsafePointer()), f) != mapping.StateSuccess {
			return errors.New("the function for deletion vectors could not be registered")
		}
		return nil
	})
}

func (v *vectors) close() {
	if v.handle != nil {
		v.handle.Delete()
		v.pinner.Unpin()
		v.handle = nil
	}
}

func (v *vectors) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.numbers, v.loaders, v.bitmaps, v.bytes = map[string]int32{}, nil, map[int32]deltalake.RowBitmap{}, 0
}

// add returns the number of a deletion vector.
func (v *vectors) add(key string, load func(context.Context) (deltalake.RowBitmap, error)) int32 {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, ok := v.numbers[key]
	if !ok {
		n = int32(len(v.loaders))
		v.numbers[key], v.loaders = n, append(v.loaders, load)
	}
	return n
}

func (v *vectors) bitmap(n int32) (deltalake.RowBitmap, error) {
	v.mu.Lock()
	bitmap, loaded := v.bitmaps[n]
	loaders := v.loaders
	v.mu.Unlock()
	if loaded {
		return bitmap, nil
	}
	if n < 0 || int(n) >= len(loaders) {
		return nil, errMisuse
	}
	bitmap, err := loaders[n](v.context())
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.bytes > maxBitmapBytes {
		clear(v.bitmaps)
		v.bytes = 0
	}
	v.bitmaps[n], v.bytes = bitmap, v.bytes+8*len(bitmap)
	return bitmap, nil
}

func valuesOf[T any](v mapping.Vector, n mapping.IdxT) []T {
	return unsafe.Slice((*T)(mapping.VectorGetData(v)), n)
}

//export liveRows
func liveRows(info, input, output unsafe.Pointer) {
	call, chunk := mapping.FunctionInfo{Ptr: info}, mapping.DataChunk{Ptr: input}
	v := (*cgo.Handle)(mapping.ScalarFunctionGetExtraInfo(call)).Value().(*vectors)
	n := mapping.DataChunkGetSize(chunk)
	numbers, rows := valuesOf[int32](mapping.DataChunkGetVector(chunk, 0), n), valuesOf[int64](mapping.DataChunkGetVector(chunk, 1), n)
	live := valuesOf[bool](mapping.Vector{Ptr: output}, n)
	for i := 0; i < len(live); {
		deleted, err := v.bitmap(numbers[i])
		if err != nil {
			mapping.ScalarFunctionSetError(call, err.Error())
			return
		}
		i += rowmask.MarkRun(deleted, numbers[i:], rows[i:], live[i:])
	}
}
