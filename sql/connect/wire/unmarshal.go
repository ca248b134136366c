package wire

import (
	"fmt"
	"math"
	"path"
	"reflect"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// These bound the stack and the memory that one request takes. A call on a DataFrame adds two levels.
const (
	maxDepth  = 4096
	maxValues = 4 << 20
)

const usePinnedClient = "use pyspark-client " + SparkVersion + ", as weir run does"

// SparkVersion is the version of the protocol, and of the client that Weir is tested with.
const SparkVersion = "4.2.0"

var (
	errDamaged  = Errorf(InvalidPlanInput, "", "the message is damaged: %s", usePinnedClient)
	errTooLarge = Errorf(InvalidPlanInput, "", "the plan is too large or too deep: write a part of it to a table")
)

// Unmarshal decodes into a pointer to a message, which then shares memory with data. It returns an *Error for a field
// that is not declared, or is Refused.
func Unmarshal(data []byte, message any) error {
	return new(decoder).message(data, reflect.ValueOf(message).Elem())
}

// UnmarshalDeclared skips the fields that are not declared. It is for clients, which need only a part of a response.
func UnmarshalDeclared(data []byte, message any) error {
	return (&decoder{lenient: true}).message(data, reflect.ValueOf(message).Elem())
}

type decoder struct {
	lenient       bool
	depth, values int
}

func (d *decoder) message(data []byte, to reflect.Value) error {
	d.depth++
	defer func() { d.depth-- }()
	declared := numbers(to.Type())
	for len(data) > 0 {
		n, encoding, size := protowire.ConsumeField(data)
		if size < 0 {
			return errDamaged
		}
		_, _, tag := protowire.ConsumeTag(data)
		switch i := slices.Index(declared, n); {
		case i < 0 && !d.lenient:
			return Unsupported(fmt.Sprintf("field %d of the message %s", n, to.Type().Name()), usePinnedClient)
		case i < 0 || to.Field(i).Type() == reflect.TypeFor[Ignored]():
		case to.Field(i).Type() == reflect.TypeFor[Refused]():
			return refusal(to.Type().Field(i).Name)
		default:
			if err := d.field(data[tag:size], encoding, to.Field(i)); err != nil {
				return err
			}
		}
		data = data[size:]
	}
	if e, ok := to.Addr().Interface().(*Extension); ok {
		return d.extension(e)
	}
	return nil
}

func (d *decoder) extension(e *Extension) error {
	t := extensions[path.Base(e.TypeURL)]
	if t == nil {
		return Unsupported("the extension "+path.Base(e.TypeURL), UseSpark)
	}
	message := reflect.New(t)
	e.Message = message.Interface()
	return d.message(e.Value, message.Elem())
}

// field decodes one occurrence of a field. data is a well-formed value of its encoding.
func (d *decoder) field(data []byte, encoding protowire.Type, to reflect.Value) error {
	switch t := to.Type(); {
	case t.Kind() == reflect.Pointer:
		to.Set(reflect.New(t.Elem()))
		return d.value(data, encoding, to.Elem())
	case t.Kind() == reflect.Map:
		if to.IsNil() {
			to.Set(reflect.MakeMap(t))
		}
		entry := entryOf(t)
		err := d.value(data, encoding, entry)
		to.SetMapIndex(entry.Field(0), entry.Field(1))
		return err
	case !isRepeated(t):
		return d.value(data, encoding, to)
	case encoding == protowire.BytesType && encodingOf(t.Elem().Kind()) != encoding:
		return d.packed(data, to)
	default:
		to.Set(reflect.Append(to, reflect.Zero(t.Elem())))
		return d.field(data, encoding, to.Index(to.Len()-1))
	}
}

func (d *decoder) packed(data []byte, to reflect.Value) error {
	data, _ = protowire.ConsumeBytes(data)
	encoding := encodingOf(to.Type().Elem().Kind())
	for len(data) > 0 {
		size := protowire.ConsumeFieldValue(1, encoding, data)
		if size < 0 {
			return errDamaged
		}
		if err := d.field(data[:size], encoding, to); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

func (d *decoder) value(data []byte, encoding protowire.Type, to reflect.Value) error {
	d.values++
	if d.depth > maxDepth || d.values > maxValues {
		return errTooLarge
	}
	if encoding != encodingOf(to.Kind()) {
		return errDamaged
	}
	if encoding == protowire.BytesType {
		data, _ = protowire.ConsumeBytes(data)
	}
	switch to.Kind() {
	case reflect.Bool:
		x, _ := protowire.ConsumeVarint(data)
		to.SetBool(x != 0)
	case reflect.Int32, reflect.Int64:
		x, _ := protowire.ConsumeVarint(data)
		to.SetInt(int64(x))
		if e, ok := to.Interface().(enum); ok && (to.Int() < 0 || !e.known()) {
			return Unsupported(fmt.Sprintf("the %s %d", to.Type().Name(), to.Int()), usePinnedClient)
		}
	case reflect.Float32:
		x, _ := protowire.ConsumeFixed32(data)
		to.SetFloat(float64(math.Float32frombits(x)))
	case reflect.Float64:
		x, _ := protowire.ConsumeFixed64(data)
		to.SetFloat(math.Float64frombits(x))
	case reflect.String:
		if !utf8.Valid(data) {
			return errDamaged
		}
		to.SetString(string(data))
	case reflect.Slice:
		to.SetBytes(slices.Clip(data))
	default:
		return d.message(data, to)
	}
	return nil
}
