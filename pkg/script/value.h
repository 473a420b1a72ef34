// Values of Lua 5.1, and the objects that they point to. Objects are plain memory of a Heap:
// nothing runs when they go.
#pragma once

#include <cstdint>
#include <string_view>

namespace kdb::script {

class Vm;
struct Code;
struct Table;
struct Thread;

enum class Type : uint8_t {
  kNil,
  kBoolean,
  kNumber,
  kString,
  kTable,
  kFunction,
  kThread,
  kUserdata,  // there is one: cjson.null
};

// As type() returns it.
std::string_view TypeName(Type type);

enum class Kind : uint8_t { kString, kTable, kClosure, kNative, kUpvalue, kThread };

// A Value has one member of its union, and Heap fills what it creates.
// NOLINTBEGIN(cppcoreguidelines-pro-type-member-init)

struct Object {
  Object* next;  // in the heap's list; a string's: in its bucket
  uint32_t id;   // by order of creation; a string's: its hash
  Kind kind;
  bool marked;  // the collector keeps it; always set for what all scripts share
  bool hashed;  // a string's: `id` is known (Heap::HashOf)
  bool kept;    // it outlasts the run: call Heap::Change before changing it
};

// Every text exists once in a heap, so equal strings are the same object.
struct String : Object {
  uint64_t size;

  const char* data() const { return reinterpret_cast<const char*>(this + 1); }  // ends with a NUL
  char* data() { return reinterpret_cast<char*>(this + 1); }
  std::string_view view() const { return {data(), size}; }
};

struct Value {
  Type type = Type::kNil;
  union {
    double number = 0;
    bool boolean;
    Object* object;  // of all types below
    String* string;
    Table* table;
    Object* function;  // a Closure or a Native
    Thread* thread;
  };

  Value() = default;
  // NOLINTBEGIN(google-explicit-constructor): values are what scripts compute with
  Value(double n) : type(Type::kNumber), number(n) {}
  Value(String* s) : type(Type::kString), string(s) {}
  Value(Table* t) : type(Type::kTable), table(t) {}
  Value(Thread* t) : type(Type::kThread), thread(t) {}
  // NOLINTEND(google-explicit-constructor)
  static Value Boolean(bool b) {
    Value v;
    v.type = Type::kBoolean;
    v.boolean = b;
    return v;
  }
  static Value Function(Object* f) {
    Value v;
    v.type = Type::kFunction;
    v.function = f;
    return v;
  }
  static Value Null() {
    Value v;
    v.type = Type::kUserdata;
    v.object = nullptr;
    return v;
  }

  // These are faster than an assignment, for which clang also copies the padding.
  void SetNumber(double n) {
    type = Type::kNumber;
    number = n;
  }
  void SetBoolean(bool b) {
    type = Type::kBoolean;
    number = 0;
    boolean = b;
  }

  bool is_nil() const { return type == Type::kNil; }
  bool is_number() const { return type == Type::kNumber; }
  bool is_string() const { return type == Type::kString; }
  bool is_table() const { return type == Type::kTable; }
  bool is_function() const { return type == Type::kFunction; }
  bool truthy() const { return type > Type::kBoolean || (type == Type::kBoolean && boolean); }
  bool has_object() const { return type >= Type::kString && type != Type::kUserdata; }
};

// Without metamethods.
inline bool RawEqual(const Value& a, const Value& b) {
  if (a.type != b.type) return false;
  switch (a.type) {
    case Type::kNil:
      return true;
    case Type::kBoolean:
      return a.boolean == b.boolean;
    case Type::kNumber:
      return a.number == b.number;
    default:
      return a.object == b.object;
  }
}

// A variable that a closure shares with the function around it.
struct Upvalue : Object {
  Value* location;     // in a thread's stack while the variable lives there, else &closed
  Value closed;        // its value afterwards
  Upvalue* next_open;  // further down in the same stack
  Thread* owner;       // of that stack; null: closed
};

struct Closure : Object {
  const Code* code;

  Upvalue** upvalues() { return reinterpret_cast<Upvalue**>(this + 1); }
};

// Leaves its results on top of the stack and returns their number (vm.h).
using NativeFunction = int (*)(Vm& vm);

struct Native : Object {
  NativeFunction run;
  Value state[3];  // what it was created with
};

// NOLINTEND(cppcoreguidelines-pro-type-member-init)

// Of what a script holds at a time. They decide when it ends, so they are the same on every replica
// and change with the apply level alone.
static_assert(sizeof(Value) == 16 && sizeof(Object) == 16 && sizeof(String) == 24 &&
              sizeof(Upvalue) == 56 && sizeof(Closure) == 24 && sizeof(Native) == 72);

}  // namespace kdb::script
