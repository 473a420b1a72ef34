package kube

import "testing"

func TestChoose(t *testing.T) {
	for names, want := range map[string]int{"": len(cases), "leader": 1, "install, leader": 2, "install leader scale": 3} {
		if chosen, err := choose(names); err != nil || len(chosen) != want {
			t.Errorf("%q: %v, %v", names, chosen, err)
		}
	}
	if _, err := choose("install, lader"); err == nil {
		t.Error("a case that does not exist is left out silently")
	}
}

func TestOwnerOf(t *testing.T) {
	groups := []group{{GID: 1}, {GID: 2}}
	groups[0].Slots = []slotRange{{0, 511}}
	for slot, want := range map[int]int{0: 1, 511: 1, 512: 0} {
		if got := ownerOf(groups, slot); got != want {
			t.Errorf("slot %d: group %d, want %d", slot, got, want)
		}
	}
	if groups[0].size() != 512 || groups[1].size() != 0 {
		t.Errorf("%+v", groups)
	}
}
