package jsondata

import "testing"

type nullForZero int

func (nullForZero) MarshalJSON() ([]byte, error) { return []byte("null"), nil }

func TestDifference_TellsAPointerToFalseOr0FromNil(t *testing.T) {
	type order struct {
		IsGift *bool
		Tip    *int
		Text   *string
		Coupon *nullForZero
		Notes  *[]string
	}
	f := func(data order, want string) {
		t.Helper()
		if got := Difference(data, order{}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(order{IsGift: new(false)}, "data.IsGift")
	f(order{Tip: new(0)}, "data.Tip")
	f(order{Text: new("")}, "data.Text")
	f(order{Coupon: new(nullForZero), Notes: new([]string)}, "")
}
