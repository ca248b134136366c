package spec

import (
	"errors"
	"reflect"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

const timeColumnHook = "time column"

// ProgressHook returns the hook that makes the sink of a table record its progress.
func ProgressHook(t progress.Times) spi.Hook {
	name := spi.ProgressOption
	if t.Lags != nil {
		name = spi.WatermarkHook
	}
	hook, _ := valueHook(name, reflect.TypeFor[record.Row](), t) // plain data cannot fail
	return hook
}

// TimesOf returns what ProgressHook was given, or nil if the sink has no such hook.
func TimesOf(env spi.Env) (t *progress.Times, err error) {
	err = errors.Join(readValueHook(env, spi.ProgressOption, &t), readValueHook(env, spi.WatermarkHook, &t))
	return t, err
}

// TimeColumnHook returns the hook that makes the source of a table follow the watermarks of the table's writers.
func TimeColumnHook(elem reflect.Type, c progress.Column) spi.Hook {
	hook, _ := valueHook(timeColumnHook, elem, c) // plain data cannot fail
	return hook
}

// TimeColumnOf returns what TimeColumnHook was given, or nil if the source has no such hook.
func TimeColumnOf(env spi.Env) (c *progress.Column, err error) {
	err = readValueHook(env, timeColumnHook, &c)
	return c, err
}
