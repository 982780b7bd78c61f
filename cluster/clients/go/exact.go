package fen

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"unicode/utf8"
)

// marshalExact is json.Marshal for values that it encodes without loss.
func marshalExact(command any) ([]byte, error) {
	// Marshal goes first because it detects cycles.
	body, err := json.Marshal(command)
	if err != nil {
		return nil, err
	}
	return body, checkExact(reflect.ValueOf(command))
}

// checkExact rejects invalid UTF-8, and floats that are too large to hold every integer. Both encoding/json and a node would take such a
// float, for example an account number decoded into an `any`, for the rounded integer.
func checkExact(value reflect.Value) error {
	if value.IsValid() && value.CanInterface() {
		if _, encodesItself := value.Interface().(json.Marshaler); encodesItself {
			return nil
		}
	}
	var parts []reflect.Value
	switch value.Kind() {
	case reflect.Float32, reflect.Float64:
		if size := math.Abs(value.Float()); size >= 1<<53 || value.Kind() == reflect.Float32 && size >= 1<<24 {
			return fmt.Errorf("the float %v may have been rounded: use an integer, a Uint128 or a string", value.Float())
		}
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return fmt.Errorf("%q is not valid UTF-8", value.String())
		}
	case reflect.Interface, reflect.Pointer:
		parts = append(parts, value.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len(); i++ {
			parts = append(parts, value.Index(i))
		}
	case reflect.Map:
		for entry := value.MapRange(); entry.Next(); {
			parts = append(parts, entry.Key(), entry.Value())
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			if field := value.Type().Field(i); (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				parts = append(parts, value.Field(i))
			}
		}
	}
	for _, part := range parts {
		if err := checkExact(part); err != nil {
			return err
		}
	}
	return nil
}
