package sim

import "testing"

// A subscription that goes on at a position has to know where, whoever has got the same text since.
func TestHandedOut_KeepsExactPlaces(t *testing.T) {
	at := logPlace{entry: 25, next: 22}
	exact := &pullPosition{places: []placeRange{{at, at}}}
	vague := &pullPosition{places: []placeRange{{hi: logPlace{entry: 28, next: 25}}}}
	var h handedOut
	if h.note("p", vague); h.best("p") != vague {
		t.Errorf("all that is known is lost: %v", h.best("p"))
	}
	h.note("p", exact)
	if h.note("p", vague); h.best("p") != exact {
		t.Errorf("the places are %v, and were known to be %v", h.best("p").places, exact.places)
	}
}
