package main

import "testing"

func TestPatchesThatDoNotFitAreRejected(t *testing.T) {
	const text = "\nfunc a() {\n\tx()\n}\nfunc b() {\n\ty()\n}\n"
	for _, p := range []patch{{"", "func c(", "", "z()"}, {"", "func a(", "y()", "z()"}, {"", "", "w()", ""}} {
		if _, ok := p.apply(text); ok {
			t.Errorf("%v was applied", p)
		}
	}
}
