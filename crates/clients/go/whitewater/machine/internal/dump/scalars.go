package dump

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"
)

// scalarEncoder returns nil for other kinds.
func scalarEncoder(kind reflect.Kind) encoder {
	switch kind {
	case reflect.Bool:
		return func(d *Dumper, p unsafe.Pointer) { d.out = strconv.AppendBool(d.out, *(*bool)(p)) }
	case reflect.Int:
		return encodeInt[int]
	case reflect.Int8:
		return encodeInt[int8]
	case reflect.Int16:
		return encodeInt[int16]
	case reflect.Int32:
		return encodeInt[int32]
	case reflect.Int64:
		return encodeInt[int64]
	case reflect.Uint:
		return encodeUint[uint]
	case reflect.Uint8:
		return encodeUint[uint8]
	case reflect.Uint16:
		return encodeUint[uint16]
	case reflect.Uint32:
		return encodeUint[uint32]
	case reflect.Uint64:
		return encodeUint[uint64]
	case reflect.Uintptr:
		return encodeUint[uintptr]
	case reflect.Float32:
		return func(d *Dumper, p unsafe.Pointer) { d.float(float64(*(*float32)(p)), 32) }
	case reflect.Float64:
		return func(d *Dumper, p unsafe.Pointer) { d.float(*(*float64)(p), 64) }
	case reflect.Complex64:
		return func(d *Dumper, p unsafe.Pointer) { d.string(fmt.Sprint(*(*complex64)(p))) }
	case reflect.Complex128:
		return func(d *Dumper, p unsafe.Pointer) { d.string(fmt.Sprint(*(*complex128)(p))) }
	case reflect.String:
		return func(d *Dumper, p unsafe.Pointer) { d.string(*(*string)(p)) }
	}
	return nil
}

func encodeInt[N int | int8 | int16 | int32 | int64](d *Dumper, p unsafe.Pointer) {
	d.out = strconv.AppendInt(d.out, int64(*(*N)(p)), 10)
}

func encodeUint[N uint | uint8 | uint16 | uint32 | uint64 | uintptr](d *Dumper, p unsafe.Pointer) {
	d.out = strconv.AppendUint(d.out, uint64(*(*N)(p)), 10)
}

func (d *Dumper) float(x float64, bits int) {
	switch size := math.Abs(x); {
	case math.IsNaN(x) || math.IsInf(x, 0):
		d.string(strconv.FormatFloat(x, 'g', -1, bits))
	case x == 0:
		// -0 equals 0, and encodings that omit zero values do not preserve it.
		d.write("0")
	case size < 1e-6 || size >= 1e18:
		d.out = strconv.AppendFloat(d.out, x, 'e', -1, bits)
	default:
		d.out = strconv.AppendFloat(d.out, x, 'f', -1, bits)
	}
}

func (d *Dumper) bytes(data []byte) { d.string(*(*string)(unsafe.Pointer(&data))) }

func (d *Dumper) string(text string) {
	if d.dir != "" && len(text) >= len(d.dir) {
		text = strings.ReplaceAll(text, d.dir, "$DIR")
	}
	d.reserve(len(text))
	d.out = appendString(d.out, text, true)
}

// AppendMessage appends a JSON string that is only for display.
func AppendMessage(out []byte, text string) []byte { return appendString(out, text, false) }

// appendString spells a byte that is not UTF-8 as the four characters \xNN. If lossless is true, it does the same
// for a backslash before an x, so that different strings stay different.
func appendString(out []byte, text string, lossless bool) []byte {
	const hex = "0123456789abcdef"
	out = append(out, '"')
	copied := 0
	for i := 0; i < len(text); i++ {
		b := text[i]
		if b >= utf8.RuneSelf {
			if _, size := utf8.DecodeRuneInString(text[i:]); size > 1 {
				i += size - 1
				continue
			}
		} else if b >= ' ' && b != '"' && b != '\\' {
			continue
		}
		out, copied = append(out, text[copied:i]...), i+1
		switch {
		case b >= utf8.RuneSelf || lossless && strings.HasPrefix(text[i:], `\x`):
			out = append(out, '\\', '\\', 'x', hex[b>>4], hex[b&15])
		case b == '\n':
			out = append(out, '\\', 'n')
		case b < ' ':
			out = append(out, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		default:
			out = append(out, '\\', b)
		}
	}
	return append(append(out, text[copied:]...), '"')
}
