/*
** Numbers to text and back. The results are those of the C library, which is
** called only for unusual numbers. A part of all.c.
*/

static const uint64_t powersoften[] = {
  1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000, 1000000000,
  10000000000, 100000000000, 1000000000000, 10000000000000, 100000000000000,
  1000000000000000, 10000000000000000, 100000000000000000, 1000000000000000000
};

/* so many decimal digits always fit into a double */
#define EXACTDIGITS	15


/* writes digits / 10^decimals without an exponent; returns the end */
static char *writefixed (char *s, uint64_t digits, int decimals) {
  int len = decimals + 1;
  char *p, *end;
  while (len <= EXACTDIGITS && digits >= powersoften[len]) len++;
  p = end = s + len + (decimals > 0);
  if (decimals > 0) {
    for (; decimals > 0; decimals--, digits /= 10) *--p = cast(char, '0' + digits % 10);
    *--p = '.';
  }
  for (; p > s; digits /= 10) *--p = cast(char, '0' + digits % 10);
  return end;
}


/* n * 10^decimals, rounded half to even; 10^-4 <= n < 10^15 and the result is at most 10^15 */
static uint64_t scaleexactly (double n, int decimals) {
  uint64_t bits, mantissa;
  unsigned __int128 product;
  int shift;
  memcpy(&bits, &n, sizeof(bits));
  mantissa = (bits & ((UINT64_C(1) << 52) - 1)) | UINT64_C(1) << 52;
  shift = 1075 - cast_int(bits >> 52);  /* n is mantissa / 2^shift */
  product = cast(unsigned __int128, mantissa) * powersoften[decimals];
  product += (cast(unsigned __int128, 1) << (shift - 1)) - 1 + (product >> shift & 1);
  return cast(uint64_t, product >> shift);
}


/* writes n >= 0 as `%g' does if that needs no exponent, and returns the end; otherwise NULL */
static char *formatfixed (char *s, double n, int precision) {
  uint64_t digits;
  int decimals;
  if (precision > EXACTDIGITS || !(n < cast_num(powersoften[precision]))) return NULL;
  digits = cast(uint64_t, cast(int64_t, n));
  if (cast_num(cast(int64_t, digits)) == n) return writefixed(s, digits, 0);
  if (n < 1e-4) return NULL;
  /* (each of these constants is a little above its decimal value, so the comparisons are exact) */
  decimals = precision + (n < 1e-1) + (n < 1e-2) + (n < 1e-3);
  while (precision >= decimals && digits >= powersoften[precision - decimals]) decimals--;
  digits = scaleexactly(n, decimals);
  if (decimals == 0 && digits == powersoften[precision]) return NULL;
  for (; decimals >= 4 && digits % 10000 == 0; decimals -= 4) digits /= 10000;
  for (; decimals >= 1 && digits % 10 == 0; decimals -= 1) digits /= 10;
  return writefixed(s, digits, decimals);
}


/*
** `%.*g' with a precision from 1 to 17, into LUAI_MAXNUMBER2STR bytes; returns
** the length.
*/
LUA_API size_t lua_formatnumber (char *s, lua_Number n, int precision) {
  int negative = signbit(n) != 0;
  char *end;
  s[0] = '-';
  end = formatfixed(s + negative, fabs(n), precision);
  if (end == NULL)
    return cast(size_t, snprintf(s, LUAI_MAXNUMBER2STR, "%.*g", precision, n));
  *end = '\0';
  return cast(size_t, end - s);
}


/*
** Reads a whole C string like `-12.5' with few digits; false for any other.
** Both operands of the division are exact, so it rounds as `strtod' does.
*/
LUA_API int lua_shortdecimal (const char *s, lua_Number *result) {
  int negative = *s == '-';
  int count = 0, whole = -1;
  int64_t digits = 0;
  for (s += negative; *s != '\0'; s++) {
    if (*s >= '0' && *s <= '9' && count++ < EXACTDIGITS)
      digits = digits * 10 + (*s - '0');
    else if (*s == '.' && whole < 0)
      whole = count;
    else
      return 0;
  }
  *result = cast_num(digits);
  if (whole >= 0) *result /= cast_num(powersoften[count - whole]);
  if (negative) *result = -*result;
  return count > 0;
}
