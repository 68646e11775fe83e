/*
** $Id: lstring.c,v 2.8.1.1 2007/12/27 13:02:25 roberto Exp $
** String table (keeps all strings handled by Lua)
** See Copyright Notice in lua.h
*/


#include <stdint.h>
#include <string.h>

#define lstring_c
#define LUA_CORE

#include "lua.h"

#include "lmem.h"
#include "lobject.h"
#include "lstate.h"
#include "lstring.h"



void luaS_resize (lua_State *L, int newsize) {
  GCObject **newhash;
  stringtable *tb;
  int i;
  if (G(L)->gcstate == GCSsweepstring)
    return;  /* cannot resize during GC traverse */
  newhash = luaM_newvector(L, newsize, GCObject *);
  tb = &G(L)->strt;
  for (i=0; i<newsize; i++) newhash[i] = NULL;
  /* rehash */
  for (i=0; i<tb->size; i++) {
    GCObject *p = tb->hash[i];
    while (p) {  /* for each node in the list */
      GCObject *next = p->gch.next;  /* save next */
      unsigned int h = gco2ts(p)->internhash;
      int h1 = lmod(h, newsize);  /* new position */
      lua_assert(cast_int(h%newsize) == lmod(h, newsize));
      p->gch.next = newhash[h1];  /* chain it */
      newhash[h1] = p;
      p = next;
    }
  }
  luaM_freearray(L, tb->hash, tb->size, TString *);
  tb->size = newsize;
  tb->hash = newhash;
}


static TString *newlstr (lua_State *L, const char *str, size_t l,
                                       unsigned int h) {
  TString *ts;
  stringtable *tb;
  if (l >= MAX_INT)
    luaM_toobig(L);
  ts = cast(TString *, luaM_malloc(L, (l+1)*sizeof(char)+sizeof(TString)));
  ts->tsv.len = cast(unsigned int, l);
  ts->tsv.hash = 0;
  ts->tsv.internhash = h;
  ts->tsv.marked = luaC_white(G(L));
  ts->tsv.tt = LUA_TSTRING;
  ts->tsv.reserved = 0;
  memcpy(ts+1, str, l*sizeof(char));
  ((char *)(ts+1))[l] = '\0';  /* ending 0 */
  tb = &G(L)->strt;
  h = lmod(h, tb->size);
  ts->tsv.next = tb->hash[h];  /* chain new entry */
  tb->hash[h] = obj2gco(ts);
  tb->nuse++;
  if (tb->nuse > cast(lu_int32, tb->size) && tb->size <= MAX_INT/2)
    luaS_resize(L, tb->size*2);  /* too crowded */
  return ts;
}


/*
** The hash of a string as a key, which decides the order of `next'. It takes
** several cycles for each byte, and most strings never need it: a string
** without it is in no table, so a search for it may look anywhere.
*/
void luaS_sethash (lua_State *L, TString *ts) {
  const char *str = getstr(ts);
  unsigned int h = ts->tsv.len;  /* seed */
  size_t l;
  luaE_bytework(L, ts->tsv.len);
  for (l=ts->tsv.len; l>0; l--)  /* compute hash of all bytes: of those left out any number could be chosen */
    h = h ^ ((h<<5)+(h>>2)+cast(unsigned char, str[l-1]));
  ts->tsv.hash = h;
}


static inline uint64_t loadbytes (const char *p, size_t n) {
  uint64_t word = 0;
  memcpy(&word, p, n);
  return word;
}


static inline uint64_t mixword (uint64_t h, uint64_t word) {
  h = (h ^ word) * UINT64_C(0x9E3779B97F4A7C15);
  return h ^ (h >> 32);
}


/* the hash for the string table: of all bytes, sixteen at a time */
static inline unsigned int internhash (const char *str, size_t l) {
  const char *end = str + l;
  uint64_t a = mixword(0, l), b = ~a;
  if (l > 16) {
    for (; end - str > 16; str += 16) {
      a = mixword(a, loadbytes(str, 8));
      b = mixword(b, loadbytes(str + 8, 8));
    }
    str = end - 16;
  }
  if (l >= 8) {
    a = mixword(a, loadbytes(str, 8));
    b = mixword(b, loadbytes(end - 8, 8));
  }
  else if (l >= 4)
    b = mixword(b, loadbytes(str, 4) << 32 | loadbytes(end - 4, 4));
  else if (l > 0)
    b = mixword(b, loadbytes(str, 1) << 16 | loadbytes(str + l/2, 1) << 8 | loadbytes(end - 1, 1));
  return cast(unsigned int, mixword(a, b << 23 | b >> 41));
}


TString *luaS_newlstr (lua_State *L, const char *str, size_t l) {
  GCObject *o;
  unsigned int h = internhash(str, l);
  luaE_bytework(L, l);
  for (o = G(L)->strt.hash[lmod(h, G(L)->strt.size)];
       o != NULL;
       o = o->gch.next) {
    TString *ts = rawgco2ts(o);
    if (ts->tsv.internhash == h && ts->tsv.len == l && (memcmp(str, getstr(ts), l) == 0)) {
      /* string may be dead */
      if (isdead(G(L), o)) changewhite(o);
      return ts;
    }
  }
  return newlstr(L, str, l, h);  /* not found */
}


Udata *luaS_newudata (lua_State *L, size_t s, Table *e) {
  Udata *u;
  if (s > MAX_SIZET - sizeof(Udata))
    luaM_toobig(L);
  u = cast(Udata *, luaM_malloc(L, s + sizeof(Udata)));
  u->uv.marked = luaC_white(G(L));  /* is not finalized */
  u->uv.hash = ++G(L)->serial;
  u->uv.tt = LUA_TUSERDATA;
  u->uv.len = s;
  u->uv.metatable = NULL;
  u->uv.env = e;
  /* chain it on udata list (after main thread) */
  u->uv.next = G(L)->mainthread->next;
  G(L)->mainthread->next = obj2gco(u);
  return u;
}

