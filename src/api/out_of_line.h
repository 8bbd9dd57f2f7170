#pragma once
// Copying, moving and destroying a large variant or struct is much machine code, made anew in each
// file that does it. These declare that code in a class and make it once, in a .cc file.

// NOLINTBEGIN(bugprone-macro-parentheses): a type's name takes none
#define NL_DECLARE_MOVES(Type)              \
    Type();                                 \
    Type(Type&& other) noexcept;            \
    Type& operator=(Type&& other) noexcept; \
    ~Type()
#define NL_DECLARE_COPIES_AND_MOVES(Type) \
    Type(const Type& other);              \
    Type& operator=(const Type& other);   \
    NL_DECLARE_MOVES(Type)

#define NL_DEFINE_MOVES(Type)                         \
    Type::Type() = default;                           \
    Type::Type(Type&&) noexcept = default;            \
    Type& Type::operator=(Type&&) noexcept = default; \
    Type::~Type() = default
#define NL_DEFINE_COPIES_AND_MOVES(Type)          \
    Type::Type(const Type&) = default;            \
    Type& Type::operator=(const Type&) = default; \
    NL_DEFINE_MOVES(Type)
// NOLINTEND(bugprone-macro-parentheses)
