/*
** What the engine needs beyond Lua's API. `engine/script/src/stack.rs' declares
** these functions. A part of all.c.
*/

typedef struct lua_View {
  int type;
  size_t size;  /* a string's length; a boolean; whether a table has a hash part */
  const void *pointer;  /* a string's bytes; a light userdata */
  lua_Number number;
} lua_View;


/* a value's type and content in one call; the other fields are not set */
LUA_API void lua_view (lua_State *L, int idx, lua_View *view) {
  const TValue *o = index2adr(L, idx);
  view->type = (o == luaO_nilobject) ? LUA_TNONE : ttype(o);
  if (ttisstring(o)) {
    view->size = tsvalue(o)->len;
    view->pointer = svalue(o);
  }
  else if (ttisnumber(o)) view->number = nvalue(o);
  else if (ttistable(o)) view->size = luaH_hasnodes(hvalue(o));
  else if (ttisboolean(o)) view->size = bvalue(o) != 0;
  else if (ttislightuserdata(o)) view->pointer = pvalue(o);
}


/* whether the table on top has a value at this index */
LUA_API int lua_haselement (lua_State *L, int i) {
  return !ttisnil(luaH_getnum(hvalue(L->top - 1), i));
}


/* whether the caller of the running C function takes any result */
LUA_API int lua_wantsresults (lua_State *L) {
  return L->ci->nresults != 0;
}


/* Lets the state grow by so many bytes from now on, up to LUAI_MAXMEMORY. */
LUA_API void lua_limitgrowth (lua_State *L, size_t bytes) {
  global_State *g = G(L);
  int lower = g->totalbytes < LUAI_MAXMEMORY && bytes < LUAI_MAXMEMORY - g->totalbytes;
  g->maxbytes = lower ? g->totalbytes + bytes : LUAI_MAXMEMORY;
  g->urgentbytes = lower ? g->totalbytes + bytes/2 : MAX_LUMEM;
  if (g->GCthreshold > g->urgentbytes) g->GCthreshold = g->urgentbytes;
}


LUA_API size_t lua_totalbytes (lua_State *L) {
  return G(L)->totalbytes;
}


/* like `lua_checkstack' without its limit of slots; raises an error if there is no memory */
LUA_API void lua_reserve (lua_State *L, int size) {
  luaD_checkstack(L, size);
  if (L->ci->top < L->top + size)
    L->ci->top = L->top + size;
}


/*
** Runs `f' in protected mode, as a part of the running C function. After an
** error, that is the only value on the function's stack.
*/
LUA_API int lua_protect (lua_State *L, void (*f) (lua_State *L, void *ud), void *ud) {
  return luaD_pcall(L, f, ud, savestack(L, L->base), 0);
}


/* The count hook runs only after its whole count, whatever ran before. */
LUA_API void lua_beginslice (lua_State *L) {
  resethookcount(L);
}
