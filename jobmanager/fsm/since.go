package fsm

import (
	"reflect"
	"strconv"
)

// This file computes the protocol version that a command needs, which makes rolling upgrades safe. An older job manager
// would ignore a JSON field that it does not know, and its state would diverge. So the leader appends a command only if
// all job managers have at least the version that Since returns.
//
// A field's tag, such as since:"23", has the version that introduced it. A field that the previous release knows needs
// none. The meaning of a field never changes: new behaviour needs a new field.

// Since returns the highest version of all fields that are set in c, at any depth.
func (c Command) Since() int { return VersionOf(c) }

// VersionOf is Command.Since for the command of any state machine of the log.
func VersionOf(command any) int { return requiredVersion(reflect.ValueOf(command)) }

func requiredVersion(v reflect.Value) int {
	version := 1
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			version = requiredVersion(v.Elem())
		}
	case reflect.Slice:
		for i := range v.Len() {
			version = max(version, requiredVersion(v.Index(i)))
		}
	case reflect.Map:
		for of := v.MapRange(); of.Next(); {
			version = max(version, requiredVersion(of.Value()))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if !f.IsZero() {
				version = max(version, fieldVersion(v.Type().Field(i)), requiredVersion(f))
			}
		}
	}
	return version
}

func fieldVersion(f reflect.StructField) int {
	if n, err := strconv.Atoi(f.Tag.Get("since")); err == nil {
		return n
	}
	return 1
}
