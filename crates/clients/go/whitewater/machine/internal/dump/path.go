package dump

// reference identifies the target of a pointer, slice or map. It has no pointers, because on the deterministic
// runtime all map keys with pointers have the same hash.
type reference struct {
	address uintptr
	length  int
	// codec tells a struct from its first field.
	codec int
}

// path is the stack of references from the root to the current value.
type path struct {
	// near has the first references. Scanning these is faster than hashing, and most paths have no others.
	near []reference
	// far has the position of each further reference.
	far map[reference]int
}

const maxNear = 16

func (p *path) length() int { return len(p.near) + len(p.far) }

// distance returns how far from the end r is, counting from 1, or 0 if it is absent.
func (p *path) distance(r reference) int {
	for position := range p.near {
		if p.near[position] == r {
			return p.length() - position
		}
	}
	if len(p.far) > 0 {
		if position, found := p.far[r]; found {
			return p.length() - position
		}
	}
	return 0
}

func (p *path) push(r reference) {
	if len(p.near) < maxNear {
		p.near = append(p.near, r)
		return
	}
	if p.far == nil {
		p.far = map[reference]int{}
	}
	position := p.length()
	p.far[r] = position
}

func (p *path) pop(r reference) {
	if len(p.far) > 0 {
		delete(p.far, r)
	} else {
		p.near = p.near[:len(p.near)-1]
	}
}
