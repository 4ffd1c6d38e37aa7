// A module with unique indexes, for the tests of batched writes.

export type Card = { place: number }

export const BOARD = `module board;
key card("card", id: string): {place: int};
key seat("seat", room: string, name: string): string;
unique index byPlace of card(place);
unique index byName of seat(name);`

export const cards = (count: number, placeOf = (n: number) => n) =>
  Array.from({ length: count }, (_, n): [string, Card] => [`card/c${1_000 + n}`, { place: placeOf(n) }])
